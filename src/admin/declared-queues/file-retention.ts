import type { Executor } from '../../client/index.ts';
import { sqsDefaultSeconds } from '../pause-retention.ts';
import type { DeclaredQueue } from './queues-file.ts';

// Shortening a retention deletes messages. As with limits, the queue records what the file last declared, so that a
// start can tell a change of the file from an operator's.

const shortestSeconds = 60;

export interface RetentionPlan {
  /** Whether the queue keeps a retention that is longer than the file's. */
  isKept: boolean;
  /** What to record with the declared limits, if it has changed. Null says that the file names no retention. */
  record?: { fileRetentionSeconds: number | null };
  notices: string[];
}

interface StoredRetention {
  present: number;
  declared: RetentionPlan['record'] | null;
  isRaisedByPause: boolean | null;
}

/** Decides whether the retention that a file declares may replace the queue's. */
export async function planFileRetention(
  executor: Executor,
  { name, attributes, isJob }: DeclaredQueue,
  options: { accountId: string; overridesLimits: boolean; isNew: boolean },
): Promise<RetentionPlan> {
  const plan: RetentionPlan = { isKept: false, notices: [] };
  if (isJob) {
    return plan;
  }
  const { rows } = await executor.query(
    `select message_retention_seconds as present, declared_limits as declared,
      case when is_retention_raised then trunkline._has_operator_pause(queue) end as "isRaisedByPause"
    from trunkline.queues as queue
    where account_id = $1 and name = $2`,
    [options.accountId, name],
  );
  const stored: Partial<StoredRetention> = rows[0] ?? {};
  const { present = 0 } = stored;
  const declared = stored.declared?.fileRetentionSeconds;
  const wanted = Number(attributes['MessageRetentionPeriod']);
  // The database refuses an invalid value. An omitted one keeps its record, as a limit does.
  if (!Number.isInteger(wanted) || wanted < shortestSeconds) {
    return declared === undefined ? { ...plan, record: { fileRetentionSeconds: null } } : plan;
  }
  if (declared !== wanted) {
    plan.record = { fileRetentionSeconds: wanted };
  }
  if (wanted >= present || (options.isNew && declared === undefined)) {
    return plan;
  }
  if (stored.isRaisedByPause && wanted === sqsDefaultSeconds) {
    plan.isKept = true;
    plan.notices.push(
      `${name}: MessageRetentionPeriod stays at ${present} while the queue or one of its groups is paused.`,
    );
    return plan;
  }
  // Without a record, nothing tells whether the file has changed.
  plan.isKept = !options.overridesLimits && (declared === undefined || declared === wanted);
  if (plan.isKept) {
    plan.notices.push(
      `${name}: MessageRetentionPeriod stays at ${present}, because it may have been set outside the file. Run \`trunkline apply\` to shorten it to the file's value, ${wanted}, which deletes older messages.`,
    );
  } else if (typeof declared === 'number' && declared !== present) {
    plan.notices.push(
      `${name}: MessageRetentionPeriod was set to ${present} outside the file. The file's value, ${wanted}, overrides that.`,
    );
  }
  return plan;
}
