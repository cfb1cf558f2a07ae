import type { Executor } from '../../client/index.ts';
import { errorAt } from '../../config/input/input-error.ts';
import type { YamlNode } from '../../config/input/yaml.ts';
import { show } from '../../core/number-range.ts';
import type { QueueLimits } from '../../postgres/stores/queue-store.ts';
import { membersOf } from './declaration.ts';

const forms = {
  maxInFlight: { isValid: Number.isSafeInteger, expected: 'a whole number' },
  maxPerSecond: { isValid: Number.isFinite, expected: 'a number' },
  maxInFlightPerGroup: { isValid: Number.isSafeInteger, expected: 'a whole number' },
};

type LimitName = keyof QueueLimits;

const names = Object.keys(forms) as LimitName[];

const decimal = /^\+?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i;

/** Reads the `limits` of a queue. The database checks their range. */
export function readLimits(node: YamlNode | undefined, path: string): Partial<QueueLimits> {
  const members = membersOf(node, path, names);
  const limits: Partial<QueueLimits> = {};
  for (const name of names) {
    const member = members.get(name);
    if (member?.value === null) {
      limits[name] = null;
    } else if (member !== undefined) {
      const { isValid, expected } = forms[name];
      const limit = decimal.test(member.text ?? '') ? Number(member.text) : Number.NaN;
      if (!isValid(limit)) {
        throw errorAt(
          path,
          member.line,
          `${name} must be ${expected} above zero, or null, not ${show(member.text ?? member.value)}.`,
        );
      }
      limits[name] = limit;
    }
  }
  return limits;
}

interface LimitedQueue {
  name: string;
  limits?: Partial<QueueLimits>;
  isJob?: boolean;
  retentionsToRecord?: object;
}

interface StoredLimits extends Partial<QueueLimits> {
  /** A limit is `unknown` if it was set before declarations were recorded. */
  declared?: Partial<Record<LimitName, number | null | 'unknown'>> | null;
}

export interface LimitPlan {
  /** The limits to set. */
  limits: Partial<QueueLimits>;
  changes: { name: string; before: string | undefined; after: string }[];
  /** Whether the file declares other values than those last recorded. */
  needsRecord: boolean;
  /** One for each limit that was changed outside the file. */
  notices: string[];
}

/**
 * Decides which of a queue's declared limits to set.
 *
 * @param overridesLimits whether to set a limit even if its value in the file has not changed
 */
export async function planLimits(
  executor: Executor,
  { name: queueName, limits = {}, isJob, retentionsToRecord }: LimitedQueue,
  { accountId, overridesLimits }: { accountId: string; overridesLimits: boolean },
): Promise<LimitPlan> {
  const needsRecord = retentionsToRecord !== undefined;
  const plan: LimitPlan = { limits: {}, changes: [], needsRecord, notices: [] };
  const source = isJob ? 'definition' : 'file';
  const remedy = isJob ? 'Call setQueueLimits' : 'Run `trunkline apply`';
  let stored: StoredLimits | undefined;
  for (const name of names) {
    const wanted = limits[name];
    if (wanted === undefined) {
      continue;
    }
    stored ??= await readStoredLimits(executor, accountId, queueName);
    const present = stored[name] ?? null;
    const declared = stored.declared?.[name];
    plan.needsRecord ||= declared !== wanted;
    if (present === wanted) {
      continue;
    }
    // A limit of unknown origin may be an operator's, so the file can tighten it but not loosen it.
    const isFileChanged =
      declared === 'unknown' ? (wanted ?? Infinity) < (present ?? Infinity) : declared !== wanted;
    const situation = `${queueName}: ${name} was ${present === null ? 'removed' : `set to ${present}`} outside the ${source}`;
    if (!isFileChanged && !overridesLimits) {
      plan.notices.push(
        declared === 'unknown'
          ? `${queueName}: ${name} stays at ${present}, because it may have been set outside the ${source}. ${remedy} to use the ${source}'s value, ${wanted}.`
          : `${situation}, and stays that way. ${remedy} to restore the ${source}'s value, ${wanted}.`,
      );
      continue;
    }
    plan.limits[name] = wanted;
    plan.changes.push({ name, before: present?.toString(), after: `${wanted}` });
    if (declared === 'unknown' ? !isFileChanged : present !== (declared ?? null)) {
      plan.notices.push(`${situation}. The ${source}'s value, ${wanted}, overrides that.`);
    }
  }
  return plan;
}

async function readStoredLimits(
  executor: Executor,
  accountId: string,
  queueName: string,
): Promise<StoredLimits> {
  const { rows } = await executor.query(
    `select max_in_flight as "maxInFlight", max_per_second as "maxPerSecond",
      max_in_flight_per_group as "maxInFlightPerGroup", declared_limits as declared
    from trunkline.queues
    where account_id = $1 and name = $2`,
    [accountId, queueName],
  );
  return rows[0] ?? {};
}

/** An omitted limit keeps its record, since another program may declare the same queue without its limits. */
export async function recordLimits(
  executor: Executor,
  { name, limits, retentionsToRecord }: LimitedQueue,
  accountId: string,
  fileRetention: object | undefined,
): Promise<void> {
  // Once the retention that a pause has set is declared, no resume may shorten it.
  await executor.query(
    `update trunkline.queues
    set declared_limits = coalesce(declared_limits, '{}') || $3::jsonb,
      is_retention_raised = case
        when message_retention_seconds::text in (
          $3::jsonb ->> 'retentionSeconds', $3::jsonb ->> 'deadLetterRetentionSeconds', $3::jsonb ->> 'fileRetentionSeconds'
        ) then null
        else is_retention_raised
      end
    where account_id = $1 and name = $2`,
    [accountId, name, JSON.stringify({ ...limits, ...retentionsToRecord, ...fileRetention })],
  );
}
