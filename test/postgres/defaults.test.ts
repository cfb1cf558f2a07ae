import { expect, it } from 'vitest';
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
