import type { Pool } from 'pg';
import { exclusively } from '../../../src/testing/exclusively.ts';
import { advanceTime } from '../../../src/testing/time.ts';
import { foldAllCountDeltas } from '../../support/background-work.ts';

/** Lets time pass for the whole database, and then does the maintenance that reports depend on. */
export async function pass(pool: Pool, seconds: number): Promise<void> {
  await foldAllCountDeltas(pool);
  await exclusively(pool, 'trunkline', (client) => advanceTime(client, seconds, 0));
  await foldAllCountDeltas(pool);
  await pool.query(`select trunkline._sample_statistics(null, -1, -1)`);
  await pool.query(`select trunkline._record_server_maintenance('0')`);
}
