// Writes the fixture with 0.4.0. ../../recorder.ts shows how to run it.
import { Pool } from 'pg';
import { createRole } from '../../fixtures.ts';
import { dump, record, runCommand, urlOf } from '../../recorder.ts';
import { creatorRole, type Fixture, fixtureFile, readState } from './fixture.ts';

const pool = new Pool({ connectionString: urlOf('format_4'), max: 1 });

await record<Fixture>(fixtureFile, { format_4: pool }, async () => {
  runCommand({ DATABASE_URL: urlOf('format_4') }, 'migrate');
  await pool.query(createRole(creatorRole));
  await pool.query(`
    set search_path = trunkline;
    select create_queue(name) from unnest('{keyed,limited,retrying,scheduled,gone}'::text[]) as name;

    select send_keyed_message('keyed', 'kept', 'first', delay_seconds => 900);
    select send_keyed_message('keyed', 'debounced', 'first', 'replace', 900, 900);

    select send_message('retrying', 'failed');
    select fail_message('retrying', receipt_handle, 'Timeout', 3600) from receive_message('retrying');

    select set_queue_limits('limited', 1, 1000);
    select send_message_batch('limited', array['one', 'two']);

    select grant_queues('${creatorRole}', 'scheduled', '{send}');
    select create_schedule('failing', 'gone', message_body => 'x', send_at => now());
    select delete_queue('gone');
    select create_schedule('paused', 'scheduled', message_body => 'x', cron => '* * * * *');
    select pause_schedule('paused')`);
  await pool.query('call run_maintenance()');
  await pool.query(`
    set role ${creatorRole};
    select create_schedule('yearly', 'scheduled', message_body => 'yearly 🐘', cron => '0 3 1 1 *',
      time_zone => 'Europe/Berlin', missed_runs => 'skip');
    select create_schedule('due', 'scheduled', message_body => 'due', send_at => now());
    reset role`);
  const { rows } = await pool.query(`select * from receive_message('limited', 1, 3600)`);
  const state = (await readState(pool)) as Fixture['state'];
  return { receiptHandle: rows[0].receipt_handle, state, dump: dump('format_4') };
});
