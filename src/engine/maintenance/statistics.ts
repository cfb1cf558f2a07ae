import type { QueryResultRow } from 'pg';
import type { StatementRunner } from '../../postgres/statements/statement.ts';
import type { BackgroundService } from './maintenance.ts';

/** A sample is due once a minute. The first server that looks after the minute is over takes it. */
const pauseMs = 10_000;
/** How often all queues are read, and not only those that are known to have changed. */
const allQueuesEveryMs = 3_600_000;
/** How often old samples are looked for. It is seldom, since each search reads the samples that stay. */
const reapEveryMs = 600_000;
/** Old samples that one run removes. */
const samplesPerRun = 2_000;
/** The pause while there are more old samples. */
const pauseWithMoreMs = 20;

/** What the last sampling returned. The next one goes on from there. */
interface Position extends QueryResultRow {
  /** Seconds since 1970. */
  sampled_at: number | null;
  delta_id: string | null;
  queue_id: string | null;
}

/** Samples figures of queues for reporting, and removes old samples and records of failed deliveries. */
export function statisticsService(statements: StatementRunner): BackgroundService {
  let position: Position = { sampled_at: null, delta_id: null, queue_id: null };
  let allQueuesDueMs = 0;
  let reapingDueMs = 0;

  async function sample(): Promise<void> {
    const areAllDue = performance.now() >= allQueuesDueMs;
    const [sampled] = await statements.run<Position>(
      `select extract(epoch from sampled_at)::double precision as sampled_at, delta_id, queue_id
      from trunkline._sample_statistics(to_timestamp($1), $2, $3)`,
      [
        position.sampled_at,
        areAllDue ? null : position.delta_id,
        areAllDue ? null : position.queue_id,
      ],
    );
    position = sampled ?? position;
    if (areAllDue && position.delta_id !== null) {
      allQueuesDueMs = performance.now() + allQueuesEveryMs;
    }
  }

  return {
    name: 'sample statistics',
    async runOnce() {
      await sample();
      if (performance.now() < reapingDueMs) {
        return pauseMs;
      }
      const [row] = await statements.run<{ reaped: string }>(
        'select trunkline._reap_statistics($1) + trunkline._reap_delivery_failures($1) as reaped',
        [samplesPerRun],
      );
      if (Number(row?.reaped) > 0) {
        return pauseWithMoreMs;
      }
      reapingDueMs = performance.now() + reapEveryMs;
      return pauseMs;
    },
  };
}
