import type { StatementRunner } from '../../../postgres/statements/statement.ts';
import { type Timings, timingColumns } from '../../queue-timings.ts';
import type { History } from '../shapes.ts';
import { readDurationSteps } from './durations.ts';
import { fillSteps } from './fill-steps.ts';
import type { QueueStats } from './queue-stats.ts';
import { readOutcomesOf } from './recent-outcomes.ts';

type Point = History['points'][number];
type Rates = Pick<Point, keyof Point & `${string}PerMinute`>;

const maxPoints = 500;

/** What `queue_history` has in one step. The counts by state are those of its last row. */
interface Step
  extends Record<
    'added' | 'removed' | 'deleted' | 'failed' | 'timedOut' | 'deadLettered' | 'expired',
    number | null
  > {
  step: number;
  sampledAt: Date;
  visible: number;
  inFlight: number;
  delayed: number;
  /** When the oldest visible message became visible. Hourly rows do not have it. */
  visibleFrom: Date | null;
}

/** Returns the figures of a queue over the last hours, up to now. */
export async function readHistory(
  statements: StatementRunner,
  queue: QueueStats,
  hours: number,
): Promise<History> {
  const { accountId, name } = queue;
  const [clock] = await statements.run<{
    now: Date;
    hasHourlyRows: boolean;
  }>(
    `select statement_timestamp() as now, exists (
      select from trunkline.hourly_statistics
      where account_id = $1 and queue_name = $2 and sampled_at > statement_timestamp() - make_interval(hours => $3)
    ) as "hasHourlyRows"`,
    [accountId, name, hours],
  );
  if (clock === undefined) {
    throw new Error('The database did not return the time.');
  }
  const { now, hasHourlyRows } = clock;
  // In shorter steps, an hourly row would look like a burst.
  const unitMinutes = hasHourlyRows ? 60 : 1;
  const stepMinutes = unitMinutes * Math.ceil((hours * 60) / unitMinutes / maxPoints);
  const stepMs = stepMinutes * 60_000;
  const count = Math.ceil((hours * 60) / stepMinutes);
  // The present step is not over yet. The last point has the present figures in its place.
  const first = Math.floor(now.getTime() / stepMs) - count;
  const steps = await readSteps(statements, queue, first, stepMinutes * 60);
  const durations = await readDurationSteps(statements, queue, first, stepMinutes * 60);

  const points = fillSteps(steps, { first, count }).flatMap((latest, index): Point[] => {
    if (latest === undefined) {
      return [];
    }
    const at = (first + index + 1) * stepMs;
    // The figures are from a moment within the step. Without a new sample, they have aged by whole steps since.
    const seenAt = at - stepMs + (latest.sampledAt.getTime() % stepMs);
    const { visible, inFlight, delayed, visibleFrom } = latest;
    return [
      {
        at: new Date(at).toISOString(),
        visible,
        inFlight,
        delayed,
        oldestVisibleSeconds:
          visible === 0 || visibleFrom === null
            ? null
            : Math.max(0, (seenAt - visibleFrom.getTime()) / 1_000),
        ...ratesOf(latest, latest.step !== first + index, stepMinutes),
        processingSeconds: durations.get(first + index) ?? null,
      },
    ];
  });

  // The last point has the rates of the latest minute, because a longer average would hide a new incident.
  const lastMinute = Math.floor(now.getTime() / 60_000) - 1;
  const minutes = await readSteps(statements, queue, lastMinute, 60);
  const latest = fillSteps(minutes, { first: lastMinute, count: 2 }).at(-1);
  const { visible, inFlight, delayed, oldestVisibleSeconds } = queue;
  points.push({
    at: now.toISOString(),
    visible,
    inFlight,
    delayed,
    oldestVisibleSeconds,
    ...ratesOf(latest, latest !== undefined && latest.step < lastMinute, 1),
    processingSeconds: durations.get(first + count) ?? durations.get(first + count - 1) ?? null,
  });
  const [timings] = await statements.run<Timings>(
    `select ${timingColumns}
    from trunkline._queue_timings($1, $2, now() - make_interval(hours => $3), null) as timings,
      trunkline._queue_latency($1, $2, now() - make_interval(hours => $3), null)`,
    [accountId, name, hours],
  );
  if (timings === undefined) {
    throw new Error('The database did not return the timings.');
  }
  const outcomes = await readOutcomesOf(statements, queue, hours * 60);
  return { points, outcomes, timings, objective: await readObjective(statements, queue, hours) };
}

async function readObjective(
  statements: StatementRunner,
  { accountId, name }: QueueStats,
  hours: number,
): Promise<History['objective']> {
  const [objective] = await statements.run<NonNullable<History['objective']>>(
    `select
      tags ->> 'trunkline:finish-within' as within,
      on_time::double precision as "onTime",
      late::double precision,
      failed::double precision,
      overdue::double precision,
      share_on_time as "shareOnTime",
      is_estimate as "isEstimate"
    from trunkline.queues, trunkline._queue_objective($1, $2, now() - make_interval(hours => $3), null, null)
    where account_id = $1 and name = $2`,
    [accountId, name, hours],
  );
  return objective ?? null;
}

/** @param isQuiet whether nothing was sampled in the period, so that the step is an earlier one */
function ratesOf(step: Step | undefined, isQuiet: boolean, minutes: number): Rates {
  const rate = (sum: number | null = null): number | null => (isQuiet ? 0 : sum && sum / minutes);
  // A quiet period after a sample from before an outcome was counted may still have had that outcome.
  const outcome = (sum: number | null = null): number | null => (sum === null ? null : rate(sum));
  return {
    inPerMinute: rate(step?.added),
    outPerMinute: rate(step?.removed),
    deletedPerMinute: outcome(step?.deleted),
    failedPerMinute: outcome(step?.failed),
    timedOutPerMinute: outcome(step?.timedOut),
    deadLetteredPerMinute: outcome(step?.deadLettered),
    expiredPerMinute: outcome(step?.expired),
  };
}

/** Returns the steps that have rows. The step before the first stands for the last row of all earlier ones. */
async function readSteps(
  statements: StatementRunner,
  { accountId, name }: QueueStats,
  first: number,
  stepSeconds: number,
): Promise<Map<number, Step>> {
  const rows = await statements.run<Step>(
    `select summed.*, sampled.visible_from as "visibleFrom"
    from (
      select
        greatest(floor(date_part('epoch', sampled_at) / $4::integer), $3::bigint - 1) as step,
        max(sampled_at) as "sampledAt",
        (array_agg(visible order by sampled_at desc))[1]::double precision as visible,
        (array_agg(in_flight order by sampled_at desc))[1]::double precision as "inFlight",
        (array_agg(delayed order by sampled_at desc))[1]::double precision as delayed,
        sum(added)::double precision as added,
        sum(removed)::double precision as removed,
        sum(deleted)::double precision as deleted,
        sum(failed)::double precision as failed,
        sum(timed_out)::double precision as "timedOut",
        sum(dead_lettered)::double precision as "deadLettered",
        sum(expired)::double precision as expired
      from trunkline.queue_history
      where account_id = $1 and queue_name = $2 and sampled_at >= coalesce(
        greatest(
          (
            select max(sampled_at) from trunkline.queue_statistics
            where account_id = $1 and queue_name = $2 and sampled_at < to_timestamp($3::bigint * $4::integer)
          ),
          (
            select max(sampled_at) from trunkline.hourly_statistics
            where account_id = $1 and queue_name = $2 and sampled_at < to_timestamp($3::bigint * $4::integer)
          )
        ),
        '-infinity'
      )
      group by 1
    ) as summed
    left join trunkline._sampled_figures($1, $2, $3, $4) as sampled on sampled.step = summed.step`,
    [accountId, name, first, stepSeconds],
  );
  return new Map(rows.map((row) => [row.step, row]));
}
