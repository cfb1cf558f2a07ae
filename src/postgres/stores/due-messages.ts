import type { StatementRunner } from '../statements/statement.ts';
import type { QueueId } from './queue-lookups.ts';

export interface DueCheck {
  queues: readonly { id: QueueId; version: string | undefined }[];
  /** How far ahead to look for messages that become due. */
  withinMs: number;
}

/**
 * In how many milliseconds the next message of each queue is due: 0 or less when there is one now, null when there is
 * none within the given time. Queues that are gone, or have another version, are absent.
 */
export type DueMessages = Map<QueueId, number | null>;

/** Looks for messages in queues at which polls wait, in one query. */
export async function checkDueMessages(
  statements: StatementRunner,
  { queues, withinMs }: DueCheck,
): Promise<DueMessages> {
  const [row] = await statements.run<{ due_in_ms: Record<QueueId, number | null> | null }>(
    `select json_object_agg(due.queue_id, due.due_in_ms) as due_in_ms
    from trunkline._check_due_messages($1, make_interval(secs => $3), p_versions => $2) as due`,
    [queues.map(({ id }) => id), queues.map(({ version }) => version ?? null), withinMs / 1000],
  );
  return new Map(Object.entries(row?.due_in_ms ?? {}));
}
