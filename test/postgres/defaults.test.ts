import { expect, it } from 'vitest';
import { contention } from '../../src/postgres/contention/contention.ts';
import { defaults } from '../../src/sqs/defaults.ts';
import { useDatabase } from '../support/database.ts';

const { pool } = useDatabase();

it('gives a new schema the account, region and limits of a server without settings', async () => {
  const { rows } = await pool.query(
    `select
      account_id, region, in_flight_limit_standard, in_flight_limit_fifo, delay_limit_seconds,
      visibility_timeout_limit_seconds, message_size_limit_bytes, retention_limit_seconds
    from trunkline.settings`,
  );
  expect(rows).toEqual([
    {
      account_id: defaults.accountId,
      region: defaults.region,
      in_flight_limit_standard: defaults.inFlightLimits.standard,
      in_flight_limit_fifo: defaults.inFlightLimits.fifo,
      delay_limit_seconds: defaults.limits.delaySeconds,
      visibility_timeout_limit_seconds: defaults.limits.visibilityTimeoutSeconds,
      message_size_limit_bytes: defaults.limits.messageSizeBytes,
      retention_limit_seconds: defaults.limits.retentionSeconds,
    },
  ]);
});

// Other tests lower these numbers, because reaching them would take too long.
it('has the documented in-flight limits, and retries locks for the documented times', () => {
  expect(defaults.inFlightLimits).toEqual({ standard: 120_000, fifo: 20_000 });
  expect(contention).toMatchObject({
    message: { limitMs: 250 },
    receiveAttempt: { limitMs: 250 },
    queue: { limitMs: 250 },
    messageGroup: { limitMs: 10_000 },
  });
});

it('counts up to 150,000 hidden messages exactly', async () => {
  const { rows } = await pool.query('select trunkline._max_counted_hidden()::integer as count');
  expect(rows).toEqual([{ count: 150_000 }]);
});
