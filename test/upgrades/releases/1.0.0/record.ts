// Writes the fixture with 1.0.0. ../../recorder.ts shows how to run it.
import { Pool } from 'pg';
import { dump, record, runCommand, urlOf } from '../../recorder.ts';
import { type Fixture, fixtureFile } from './fixture.ts';

const url = urlOf('format_12');
const pool = new Pool({ connectionString: url, options: '-c search_path=trunkline' });

await record<Fixture>(fixtureFile, { format_12: pool }, async () => {
  runCommand({ DATABASE_URL: url }, 'migrate');
  // Three messages have been in flight for an hour. Only the sample of a large queue has that age, so the limit is
  // lowered until it has been taken.
  const { rows } = await pool.query(
    `select pg_get_functiondef('_max_counted_hidden'::regproc) as limit`,
  );
  await pool.query(`
    select create_queue('orders');
    select send('orders', 'a') from generate_series(1, 4);
    select from receive_message('orders', 3, 43200);
    update messages set received_at = now() - interval '1 hour' where receive_count = 1;
    create or replace function _max_counted_hidden() returns bigint immutable return 2`);
  await pool.query('select _sample_statistics()');
  await pool.query(rows[0].limit);
  return { dump: dump('format_12') };
});
