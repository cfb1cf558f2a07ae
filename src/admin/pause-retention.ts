import type { LocatedQueue } from '../engine/queue-database.ts';
import { duration } from './duration.ts';

/** The only retention that a pause raises. */
export const sqsDefaultSeconds = 345_600;

interface Retention {
  seconds: number;
  /** Whether a pause has raised it from SQS's four days. */
  isRaised: boolean;
  isPaused: boolean;
}

async function readRetention({ home, id }: LocatedQueue): Promise<Retention | undefined> {
  const [retention] = await home.statements.run<Retention>(
    `select message_retention_seconds as seconds, is_retention_raised is true as "isRaised",
      trunkline._has_operator_pause(queue) as "isPaused"
    from trunkline.queues as queue
    where id = $1`,
    [id],
  );
  return retention;
}

/** Whether a pause has raised the retention, and still needs that. */
export async function isRaisedByPause(queue: LocatedQueue): Promise<boolean> {
  const retention = await readRetention(queue);
  return retention?.isRaised === true && retention.isPaused;
}

function describe(before: Retention, after: Retention): string | null {
  const present = after.seconds === 315_360_000 ? 'ten years' : duration(after.seconds);
  if (!after.isRaised) {
    return before.isRaised && after.seconds === sqsDefaultSeconds
      ? 'Retention is back at four days.'
      : null;
  }
  if (!before.isRaised) {
    return `Retention was raised from four days to ${present}. The last resume restores it, unless messages would be lost.`;
  }
  return after.isPaused
    ? `Retention stays at ${present} while the queue or one of its groups is paused.`
    : `Retention stays at ${present}, because four days could lose messages. Once they are gone, set MessageRetentionPeriod back to ${sqsDefaultSeconds}.`;
}

/** Runs a pause or a resume, and says what became of the retention. The note is null if no pause has raised it. */
export async function withRetentionNote<Result>(
  queue: LocatedQueue,
  change: () => Promise<Result>,
): Promise<[result: Result, note: string | null]> {
  const before = await readRetention(queue);
  const result = await change();
  const after = await readRetention(queue);
  return [result, before && after ? describe(before, after) : null];
}
