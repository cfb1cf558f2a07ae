import type { StatementRunner } from '../../../postgres/statements/statement.ts';
import type { QueueAddress } from '../../../sqs/queue-address.ts';
import { type Percentiles, percentilesOf } from '../../queue-timings.ts';

/** Null if no message was deleted. */
export type Duration = Percentiles | null;

/** Returns the processing times of the last hour by queue name. */
export async function readLastHourDurations(
  statements: StatementRunner,
  accountId: string,
  names: readonly string[],
): Promise<Map<string, Duration>> {
  const rows = await statements.run<{ name: string; processingSeconds: Duration }>(
    `select name, ${percentilesOf('processing')}
    from unnest($2::text[]) as name
    cross join lateral trunkline._queue_timings($1, name, now() - interval '1 hour', null)`,
    [accountId, names],
  );
  return new Map(rows.map(({ name, processingSeconds }) => [name, processingSeconds]));
}

/** Returns the processing times of those steps since the first in which messages were deleted. */
export async function readDurationSteps(
  statements: StatementRunner,
  { accountId, name }: QueueAddress,
  first: number,
  stepSeconds: number,
): Promise<Map<number, Duration>> {
  const rows = await statements.run<{ step: number; processingSeconds: Duration }>(
    `select step, ${percentilesOf('processing')}
    from (
      select distinct floor(date_part('epoch', recorded_at) / $4::integer) as step
      from trunkline.timing_statistics
      where queue_name = $2 and account_id = $1 and recorded_at >= to_timestamp($3::bigint * $4::integer)
    ) as steps
    cross join lateral trunkline._queue_timings($1, $2, to_timestamp(step * $4), to_timestamp((step + 1) * $4))`,
    [accountId, name, first, stepSeconds],
  );
  return new Map(rows.map(({ step, processingSeconds }) => [step, processingSeconds]));
}
