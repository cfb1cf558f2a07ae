import type { StatementRunner } from '../statements/statement.ts';
import type { QueueId } from './queue-lookups.ts';

export interface DueCheck {
  queues: readonly { id: QueueId; version: string | undefined }[];
  /** How far ahead to look for messages that become due. */
  withinMs: number;
  /** Whether to look at other queues, too, in which something was stored or removed lately. */
  withChanged: boolean;
  /** The `upTo` of the last check with changed queues, if there was one. */
  since: string | undefined;
}

export interface DueMessages {
  /**
   * In how many milliseconds the next message of each queue is due: 0 or less when there is one now, null when there is
   * none within the given time. Queues that are gone, or have another version, are absent.
   */
  dueInMs: Map<QueueId, number | null>;
  /** Queues that changed, too, and were too many for this check. */
  leftOut: QueueId[];
  upTo: string | undefined;
}

/** How many count deltas that are not folded are read. All queues with others are found when these are folded. */
const maxRecentChanges = 1_000;

/** At how many changed queues a due check looks. */
const maxChanged = 500;

/** Looks for messages in queues at which polls wait, in one query. */
export async function checkDueMessages(
  statements: StatementRunner,
  { queues, withinMs, withChanged, since }: DueCheck,
): Promise<DueMessages> {
  const [row] = await statements.run<{
    due_in_ms: Record<QueueId, number | null>;
    left_out: QueueId[];
    folded_through: string;
  }>(
    `select
      (
        select coalesce(json_object_agg(due.queue_id, due.due_in_ms), '{}')
        from trunkline._check_due_messages(
          $1::bigint[] || array(select unnest(changed.queue_ids[:$6]) except select unnest($1::bigint[])),
          make_interval(secs => $3),
          p_versions => $2
        ) as due
      ) as due_in_ms,
      changed.queue_ids[$6 + 1:] as left_out,
      changed.folded_through
    from trunkline._changed_queues($4, $5) as changed`,
    [
      queues.map(({ id }) => id),
      queues.map(({ version }) => version ?? null),
      withinMs / 1000,
      since,
      withChanged ? maxRecentChanges : 0,
      maxChanged,
    ],
  );
  return {
    dueInMs: new Map(Object.entries(row?.due_in_ms ?? {})),
    leftOut: row?.left_out ?? [],
    upTo: row?.folded_through,
  };
}
