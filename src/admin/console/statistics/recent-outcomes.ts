import type { StatementRunner } from '../../../postgres/statements/statement.ts';
import type { QueueAddress } from '../../../sqs/queue-address.ts';
import type { Outcomes } from '../../outcomes.ts';

export const noOutcomes: Outcomes = {
  sent: 0,
  deleted: 0,
  failed: 0,
  timedOut: 0,
  deadLettered: 0,
  expired: 0,
  discarded: 0,
};

/** Returns the outcomes of the last minutes by queue name, including those that have not been sampled yet. */
export async function readOutcomes(
  statements: StatementRunner,
  accountId: string,
  names: readonly string[],
  minutes: number,
): Promise<Map<string, Outcomes>> {
  const rows = await statements.run<Outcomes & { name: string }>(
    `select
      given.name,
      sent::double precision,
      deleted::double precision,
      failed::double precision,
      trunkline._recent_timeouts(found.queue, statement_timestamp() - make_interval(mins => $3))::double precision
        as "timedOut",
      dead_lettered::double precision as "deadLettered",
      expired::double precision,
      discarded::double precision
    from unnest($2::text[]) as given (name)
    cross join lateral (
      select queue from trunkline.queues as queue where account_id = $1 and name = given.name limit 1
    ) as found
    cross join lateral trunkline._recent_outcomes(found.queue, statement_timestamp() - make_interval(mins => $3))`,
    [accountId, names, minutes],
  );
  return new Map(rows.map(({ name, ...outcomes }) => [name, outcomes]));
}

export async function readOutcomesOf(
  statements: StatementRunner,
  { accountId, name }: QueueAddress,
  minutes: number,
): Promise<Outcomes> {
  return (await readOutcomes(statements, accountId, [name], minutes)).get(name) ?? noOutcomes;
}
