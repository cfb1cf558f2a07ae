import type { CreateScheduleRequest, Schedule } from '../../client/index.ts';
import { Trunkline, TrunklineError } from '../../client/index.ts';
import { InputError } from '../../config/input/input-error.ts';
import { priorityCaseWarning } from '../../core/messages/priority.ts';
import { isUnavailable } from '../../engine/routing/database-set.ts';
import { at } from '../declared-queues/apply.ts';
import type { PlanContext, Step } from '../declared-queues/steps.ts';
import type { DeclaredSchedule } from './declared-schedules.ts';
import { changesBetween, settingsOf } from './schedule-changes.ts';
import { findSchedules, homeForSchedule, otherDatabaseProblem } from './schedule-homes.ts';
import { type SqlWarning, watchWarnings } from './sql-warnings.ts';

/**
 * Returns the steps that bring schedules in line with the file. It takes no locks, since most startups change nothing.
 *
 * @param warnsOfMaintenance false for a caller that is starting up, and may be about to run maintenance
 */
export async function planSchedules(
  declared: readonly DeclaredSchedule[],
  context: PlanContext,
  warnsOfMaintenance: boolean,
): Promise<Step[]> {
  const watchers = context.databases.all.map(({ pools }) => watchWarnings(pools.requests));
  const takeWarnings = (): SqlWarning[] =>
    watchers
      .flatMap((take) => take())
      .filter(({ isAboutMaintenance }) => warnsOfMaintenance || !isAboutMaintenance);
  const steps: Step[] = [];
  for (const schedule of declared) {
    const name = schedule.request.scheduleName;
    const entry = { name, place: schedule.place, attributePlaces: {} };
    const warning = priorityCaseWarning(schedule.request.messageAttributes);
    if (warning !== undefined) {
      context.log(`${schedule.place}: ${name}: ${warning}`);
    }
    try {
      steps.push(...(await at(entry, planSchedule(schedule, context, takeWarnings))));
    } catch (error) {
      if (context.databases.all.length === 1 || !isUnavailable(error)) {
        throw error;
      }
      context.log(`Skipped the schedule ${name}, because a database is unreachable.`);
    }
  }
  return steps;
}

async function planSchedule(
  { request, place }: DeclaredSchedule,
  { databases, accountId, log }: PlanContext,
  takeWarnings: () => SqlWarning[],
): Promise<Step[]> {
  const { scheduleName: name, queueName, topicName } = request;
  const [present] = await findSchedules(databases, name);
  const before = present ? withoutDefaults(present.schedule) : {};
  // A file without an owner accepts any, as long as nothing else differs.
  const owner = request.owner ?? present?.schedule.createdBy;
  const attributes = changesBetween(before, withoutDefaults({ ...request, owner }));
  if (attributes.length === 0) {
    return [];
  }
  const home = await homeForSchedule(databases, accountId, topicName, present);
  if (present && present.home !== home) {
    throw new InputError(`${place}: ${name}: ${otherDatabaseProblem}`);
  }
  if (await hasEnded(new Trunkline(home.pools.requests), request)) {
    // A schedule removes itself after its last year, which must not keep servers from starting.
    log(`${place}: ${name}: Skipped, because the cron expression never fires again.`);
    return [];
  }
  if (present && request.owner === undefined) {
    const { rows } = await home.pools.requests.query('select current_user as owner');
    attributes.push(...changesBetween({ owner: present.schedule.createdBy }, rows[0]));
  }
  return [
    {
      home,
      change: { type: 'schedule', name, isNew: !present, attributes, tags: [] },
      targets: queueName === undefined ? [] : [{ accountId, name: queueName }],
      async apply(trunkline) {
        await at({ name, place, attributePlaces: {} }, create(trunkline, request));
        for (const { text, isAboutMaintenance } of takeWarnings()) {
          log(isAboutMaintenance ? text : `${place}: ${name}: ${text}`);
        }
      },
    },
  ];
}

/** Names a missing target, which the database's error does not, because it uses the words of AWS. */
async function create(trunkline: Trunkline, request: CreateScheduleRequest): Promise<void> {
  try {
    await trunkline.createSchedule(request);
  } catch (error) {
    if (error instanceof TrunklineError && ['QueueDoesNotExist', 'NotFound'].includes(error.code)) {
      const { queueName, topicName } = request;
      const target = queueName === undefined ? `topic ${topicName}` : `queue ${queueName}`;
      error.message = `The ${target} does not exist. Declare it in the file, or create it first.`;
    }
    throw error;
  }
}

async function hasEnded(
  trunkline: Trunkline,
  { cron, timeZone }: CreateScheduleRequest,
): Promise<boolean> {
  if (cron === undefined) {
    return false;
  }
  const times = await trunkline.cronTimes({ cron, timeZone, count: 1 });
  return times.length === 0;
}

function withoutDefaults(schedule: CreateScheduleRequest | Schedule): Record<string, string> {
  const defaults: Record<string, string> = { timeZone: 'UTC', missedRuns: 'once' };
  return Object.fromEntries(
    Object.entries(settingsOf(schedule)).filter(([key, value]) => value !== defaults[key]),
  );
}
