// Writes the fixture with 0.19.0. ../../recorder.ts shows how to run it.
import { Pool } from 'pg';
import { dump, record, runCommand, urlOf } from '../../recorder.ts';
import { type Fixture, fixtureFile } from './fixture.ts';

const url = urlOf('format_11');
const pool = new Pool({ connectionString: url, options: '-c search_path=trunkline' });

await record<Fixture>(fixtureFile, { format_11: pool }, async () => {
  runCommand({ DATABASE_URL: url }, 'migrate');
  // One message is left of a burst of five, and the samples are old enough to be merged into an hourly row.
  await pool.query(`
    select create_queue('orders');
    select send('orders', 'a') from generate_series(1, 5);
    update messages set visible_at = now() - interval '4 days';
    select _sample_statistics(p_now => date_trunc('hour', now()) - interval '3 days 50 minutes');
    select delete_message('orders', receipt_handle) from receive_message('orders', 4);
    select _sample_statistics(p_now => date_trunc('hour', now()) - interval '3 days 40 minutes');
    select _reap_statistics(1000, now())`);
  return { dump: dump('format_11') };
});
