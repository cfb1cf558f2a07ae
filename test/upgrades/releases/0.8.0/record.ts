// Writes the fixture with 0.8.0. ../../recorder.ts shows how to run it.
import { join } from 'node:path';
import { Pool } from 'pg';
import type * as Setup from '../../../../src/entries/migrate/index.ts';
import { queueWriter } from '../../queue-writer.ts';
import { checkout, dump, importLibrary, record, urlOf } from '../../recorder.ts';
import { type Fixture, fixtureFile, readState } from './fixture.ts';

const { Trunkline } = await importLibrary();
const { migrate }: typeof Setup = await import(join(checkout, 'dist/setup/migrate.js'));
const url = urlOf('format_4');
const pool = new Pool({ connectionString: url, options: '-c search_path=trunkline' });
const { createQueue, send, receive } = queueWriter(pool, new Trunkline(pool), {});
const ids: Fixture['ids'] = {};

async function sendOne(queueName: string, body: string): Promise<void> {
  await send(queueName, [body]);
  const { rows } = await pool.query('select message_id from queue_messages where body = $1', [
    body,
  ]);
  ids[body] = rows[0].message_id;
}

async function fail(queueName: string, error: string): Promise<void> {
  const [handle] = await receive(queueName, 1);
  await pool.query('select fail_message($1, $2, $3, 0)', [queueName, handle, error]);
}

/** Two samples of one hour become an hourly row. */
async function recordHistory(): Promise<void> {
  for (const minutes of [10, 20]) {
    await sendOne('jobs', `deleted-${minutes}`);
    await pool.query('select delete_message_batch($1, $2)', ['jobs', await receive('jobs', 1)]);
    await pool.query(
      `select _sample_statistics(p_now => date_trunc('hour', now()) - make_interval(days => 5, mins => -$1::integer))`,
      [minutes],
    );
  }
  await pool.query('select _reap_statistics(1000)');
}

await record<Fixture>(fixtureFile, { format_4: pool }, async () => {
  await migrate(url);
  for (const suffix of ['', '.fifo']) {
    await createQueue(`dead${suffix}`);
    await createQueue(`jobs${suffix}`, {
      RedrivePolicy: { deadLetterTargetArn: `dead${suffix}`, maxReceiveCount: 2 },
    });
  }
  await pool.query(`select set_archive_retention('jobs', 30 * 86400)`);
  await recordHistory();
  for (const queueName of ['jobs', 'jobs.fifo']) {
    await sendOne(queueName, `failed-${queueName}`);
    await fail(queueName, 'First');
    await fail(queueName, 'Second');
  }
  await pool.query('select _sample_statistics()');

  // No sample has these outcomes yet, and the purge separates some of them from their queue.
  await sendOne('jobs', 'purged');
  await pool.query(`select purge_queue('jobs')`);
  await sendOne('jobs', 'waiting');
  for (const body of ['first', 'replaced']) {
    const { rows } = await pool.query(
      `select * from send_keyed_message('jobs', 'key', $1, 'replace')`,
      [body],
    );
    ids[body] = rows[0].message_id;
  }
  return { ids, state: await readState(pool), dump: dump('format_4') };
});
