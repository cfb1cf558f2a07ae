import type { StatementRunner } from '../../postgres/statements/statement.ts';
import type { BackgroundService } from './maintenance.ts';

/** A group that becomes noisy is found within this time. */
const pauseMs = 2_000;
/** Messages that one call reads to flag them. */
const messagesPerCall = 5_000;
/** The pause while there are more to flag. */
const pauseWithMoreMs = 20;

/** Finds noisy message groups of standard queues, and flags the messages of others to be received first. */
export function noisyGroupsService(statements: StatementRunner): BackgroundService {
  /** Queues that the last run has not finished. They come before a look at the others. */
  let unfinished: string[] = [];
  let othersDueMs = 0;

  async function queuesToExamine(): Promise<string[]> {
    if (performance.now() < othersDueMs) {
      return unfinished;
    }
    othersDueMs = performance.now() + pauseMs;
    const rows = await statements.run<{ queue_id: string }>(
      'select queue_id from trunkline._queues_to_examine() as queue_id',
      [],
    );
    return rows.map(({ queue_id }) => queue_id);
  }

  return {
    name: 'find noisy groups',
    async runOnce() {
      const queueIds = await queuesToExamine();
      unfinished = [];
      for (const queueId of queueIds) {
        const [run] = await statements.run<{ has_more: boolean }>(
          'select trunkline._find_noisy_groups($1, $2) as has_more',
          [queueId, messagesPerCall],
        );
        if (run?.has_more) {
          unfinished.push(queueId);
        }
      }
      return unfinished.length > 0 ? pauseWithMoreMs : Math.max(0, othersDueMs - performance.now());
    },
  };
}
