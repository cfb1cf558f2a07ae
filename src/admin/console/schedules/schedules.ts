import type { Access } from '../../../access/access.ts';
import { fromDatabaseError } from '../../../api/sns/errors.ts';
import type { QueueDatabase } from '../../../engine/queue-database.ts';
import type { Databases } from '../../../engine/routing/databases.ts';
import { isLocked } from '../../../postgres/contention/contention.ts';
import { isDatabaseError } from '../../../postgres/statements/is-database-error.ts';
import { type Actor, actingFor } from '../../../postgres/stores/actor.ts';
import { SqsError } from '../../../sqs/errors.ts';
import type { Target } from '../../viewer.ts';
import { type KeyViewer, keepAllowed, keyOfTarget, readViewer } from '../access/visibility.ts';
import { isAllowed } from '../console-app.ts';
import { forEachInSlices } from '../slices.ts';
import { allowedTasks } from './schedule-permissions.ts';
import { type LastRun, noLastRun, readLastRuns } from './schedule-runs.ts';
import type {
  Schedule,
  ScheduleAction,
  ScheduleList,
  ScheduleQuery,
  ScheduleTarget,
} from './schedule-shapes.ts';
import { scheduleTasks } from './schedule-shapes.ts';

type ListedSchedule = Omit<Schedule, 'allowedTasks' | keyof LastRun> &
  Pick<LastRun, 'lastRunMessageId'>;

export interface ScheduleKey {
  accountId: string;
  name: string;
}

/** Each condition has an index in name order, so no unrestricted list reads more rows than it returns. */
const conditions: Record<ScheduleQuery['kind'], string[]> = {
  all: ['failing_since is not null', 'cron is not null', 'true'],
  recurring: ['cron is not null'],
  failing: ['failing_since is not null'],
};

const functions: Record<ScheduleAction, string> = {
  pause: 'pause_schedule',
  resume: 'resume_schedule',
  send: 'send_schedule_now',
  delete: 'delete_schedule',
};

const inRange = 'account_id collate "C" = $1 and schedule_name collate "C" between $2 and $3';

/** The left side is `keyOfTarget`. `is true` keeps this a filter on the index scan, which the limit can stop. */
const hasTarget = `(coalesce(queue_name, '/' || topic_name) in (select unnest($5::text[]))) is true`;

/**
 * Takes the account, the bounds of the names, the limit, the keys of the targets if it is restricted, and a part of the
 * name if it is a search.
 */
export function listStatement(
  kind: ScheduleQuery['kind'],
  isRestricted = false,
  isSearch = false,
): string {
  const filters = [
    ...(isRestricted ? [hasTarget] : []),
    ...(isSearch ? [`strpos(lower(schedule_name), lower($${isRestricted ? 6 : 5})) > 0`] : []),
  ];
  const lists = conditions[kind].map(
    (condition) => `(
      select
        schedule_name, queue_name, topic_name, cron, time_zone, status, next_run_at, last_run_at, failing_since,
        last_error, is_overdue, skipped_runs, last_skipped_at, last_run_message_id
      from trunkline.schedule_overview
      where ${[inRange, condition, ...filters].join(' and ')}
      order by schedule_name collate "C"
      limit $4
    )`,
  );
  return `select
      schedule_name as name,
      queue_name as "queueName",
      topic_name as "topicName",
      cron,
      time_zone as "timeZone",
      status,
      to_json(next_run_at) as "nextRunAt",
      to_json(last_run_at) as "lastRunAt",
      last_run_message_id as "lastRunMessageId",
      to_json(failing_since) as "failingSince",
      last_error as "lastError",
      is_overdue as "isOverdue",
      skipped_runs::double precision as "skippedRuns",
      to_json(last_skipped_at) as "lastSkippedAt"
    from (${lists.join(' union ')}) as listed`;
}

/** Lists the schedules whose targets the caller may view, with a fixed number of statements. */
export async function listSchedules(
  databases: Databases,
  access: Access,
  { kind, prefix, search, offset, limit }: ScheduleQuery,
): Promise<ScheduleList> {
  const range = [access.accountId, prefix, prefix + '\u{10ffff}'.repeat(256)];
  const end = offset + limit;
  const read = (targets?: Target[]): Promise<ListedSchedule[]> =>
    readSchedules(databases, { kind, range, search, limit: end + 1, targets });
  let viewer: KeyViewer | undefined;
  const keepViewable = async <Item extends Target>(items: Item[]): Promise<Item[]> => {
    viewer = await readViewer(databases, access, items);
    return await keepAllowed(items, viewer.mayView);
  };

  let found = await read();
  if (access.user !== undefined) {
    const viewable = await keepViewable(found);
    // No index has the target, so the other schedules are read only if hidden ones took up room on the page.
    const isCrowdedOut = viewable.length < found.length && found.length > end;
    found = isCrowdedOut
      ? await read(await keepViewable(await readTargets(databases, kind, range)))
      : viewable;
  }
  const schedules: Schedule[] = [];
  const page = found.slice(offset, end);
  const runs = await readLastRuns(databases, access.accountId, page);
  await forEachInSlices(page, (schedule) => {
    const tasks = viewer
      ? allowedTasks(access, schedule, viewer.resourceOf(schedule))
      : [...scheduleTasks];
    const mayPeek = !viewer || isAllowed(access, 'ReceiveMessage', viewer.resourceOf(schedule));
    schedules.push({
      ...schedule,
      ...(runs.get(schedule) ?? noLastRun),
      ...(!mayPeek && { lastRunMessageId: null, failedRunMessageId: null }),
      allowedTasks: tasks,
    });
  });
  return { schedules, hasMore: found.length > end };
}

async function readTargets(
  databases: Databases,
  kind: ScheduleQuery['kind'],
  range: string[],
): Promise<Target[]> {
  const lists = await databases.queryAll(({ statements }) =>
    statements.run<Target>(
      `select distinct queue_name as "queueName", topic_name as "topicName"
      from trunkline.schedule_overview
      where ${inRange} and ${conditions[kind].at(-1)}`,
      range,
    ),
  );
  return lists.flat();
}

interface Listing {
  kind: ScheduleQuery['kind'];
  /** The account, and the bounds of the names. */
  range: string[];
  search: string;
  limit: number;
  /** Undefined for all. */
  targets: Target[] | undefined;
}

/** Reads from the reachable databases: failing schedules, then recurring ones, then the rest. */
async function readSchedules(
  databases: Databases,
  { kind, range, search, limit, targets }: Listing,
): Promise<ListedSchedule[]> {
  if (targets?.length === 0) {
    return [];
  }
  const statement = listStatement(kind, targets !== undefined, search !== '');
  const values = [
    ...range,
    limit,
    ...(targets ? [targets.map(keyOfTarget)] : []),
    ...(search ? [search] : []),
  ];
  const lists = await databases.queryAll(async ({ name, statements }) => {
    const rows = await statements.run<Omit<ListedSchedule, 'database'>>(statement, values);
    return rows.map((row) => ({ ...row, database: databases.all.length > 1 ? name : null }));
  });
  const rank = ({ status, cron }: ListedSchedule) => {
    if (kind !== 'all' || status === 'failing') {
      return 0;
    }
    return cron === null ? 2 : 1;
  };
  return lists
    .flat()
    .sort((a, b) => rank(a) - rank(b) || (a.name < b.name ? -1 : 1))
    .slice(0, limit);
}

/** @throws {SqsError} ResourceNotFoundException */
export async function findTarget(
  { statements }: QueueDatabase,
  { accountId, name }: ScheduleKey,
): Promise<ScheduleTarget> {
  const [target] = await statements.run<ScheduleTarget>(
    `select queue_name as "queueName", topic_name as "topicName"
    from trunkline.schedules
    where account_id = $1 and name = $2`,
    [accountId, name],
  );
  if (target === undefined) {
    throw scheduleDoesNotExist(name);
  }
  return target;
}

/** Acts only if the schedule still has the target for which the caller was authorized. */
export async function changeSchedule(
  { statements }: QueueDatabase,
  { accountId, name, queueName, topicName }: ScheduleKey & ScheduleTarget,
  action: ScheduleAction,
  actor: Actor,
): Promise<void> {
  const rows = await statements
    .run(
      ...actingFor(
        actor,
        `with settings as materialized (
        select set_config('trunkline.account_id', $1, true), trunkline._limit_lock_waits(500)
      ),
      locked as materialized (
        select schedule.name
        from settings, trunkline.schedules as schedule
        where account_id = $1 and name = $2 and (queue_name = $3 or topic_name = $4)
        for update of schedule
      )
      select trunkline.${functions[action]}(name)::text from locked`,
        [accountId, name, queueName, topicName],
      ),
    )
    .catch((error: unknown) => Promise.reject(explain(error)));
  if (rows.length === 0) {
    throw scheduleDoesNotExist(name);
  }
}

export function scheduleDoesNotExist(name: string): SqsError {
  return new SqsError('ResourceNotFoundException', `The schedule ${name} does not exist.`);
}

export function explain(error: unknown): unknown {
  if (isLocked(error)) {
    return new SqsError(
      'ServiceUnavailable',
      'Another transaction has locked the schedule or its message group. Try again.',
    );
  }
  // ISO 8601 allows years and offsets that PostgreSQL does not.
  if (isDatabaseError(error) && /^2200[789]$/.test(error.code ?? '')) {
    return new SqsError('InvalidParameterValue', `The time is not valid: ${error.message}.`);
  }
  // A subscriber of the schedule's topic cannot take the message. SNS has no such error, since it would drop it.
  if (isDatabaseError(error) && error.code === 'TQ106') {
    return new SqsError('InvalidParameterValue', `${error.message} ${error.hint}`);
  }
  // The schedule's creator may no longer send.
  return isDatabaseError(error) && error.code === '42501'
    ? new SqsError('AccessDenied', error.message)
    : fromDatabaseError(error);
}
