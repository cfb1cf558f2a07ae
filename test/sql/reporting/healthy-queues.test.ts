import { Pool } from 'pg';
import { expect, it, onTestFinished } from 'vitest';
import { QueueStatsReader } from '../../../src/admin/console/statistics/queue-stats.ts';
import { StatementRunner } from '../../../src/postgres/statements/statement.ts';
import { useDatabase } from '../../support/database.ts';

const database = useDatabase();

it("reads a healthy queue with few calls for the console's list and its problems", async () => {
  await database.pool.query(`select trunkline.create_queue('healthy');
    select trunkline.send_message_batch('healthy', array['a', 'b'])`);
  const pool = new Pool({
    connectionString: database.url,
    max: 1,
    options: '-c track_functions=pl',
  });
  onTestFinished(() => pool.end());
  const reader = new QueueStatsReader(new StatementRunner(pool), null);
  expect(await reader.list('000000000000', '')).toMatchObject([
    { visible: 2, oldestMessageSeconds: expect.any(Number), unattendedSeconds: null },
  ]);

  await pool.query('select pg_stat_force_next_flush()');
  const { rows } = await pool.query(
    `select json_object_agg(funcname, calls) as calls from pg_stat_user_functions
    where funcname = any ($1)`,
    [
      [
        '_find_expiry',
        '_message_low_water_mark',
        '_oldest_unpaused',
        '_require_queue',
        '_unattended_for',
      ],
    ],
  );
  expect(rows[0].calls).toEqual({
    _message_low_water_mark: 2,
    _oldest_unpaused: 2,
    _require_queue: 1,
  });
});
