import { hash } from 'node:crypto';
import type { PlanContext, Step } from './steps.ts';

// A job that a deploy does not name was either renamed or removed, or belongs to another service. To tell these apart,
// each deploy marks its jobs with a hash of their names. In the queries, $1 is the account and $2 has those names.

const maxNamed = 20;
const markOf = (queue: string): string => `${queue}.declared_limits ->> 'deployedWith'`;

/** The names of the jobs that live workers run. `worker_jobs` would look up each running job. */
const workedJobs = `select worked from trunkline.workers, unnest(queue_names) as worked
  where account_id = $1 and worked is not null`;

/** A job is this service's if it was last deployed with all the others, or if a worker runs it beside one of them. */
const isOurs = `(queue.name in (${workedJobs} and queue_names && $2::text[]) or ${markOf('queue')} = (
  select min(${markOf('ours')}) from trunkline.queues as ours where account_id = $1 and name = any ($2)
  having count(distinct ${markOf('ours')}) = 1
))`;

/** A consumer may be busy for a whole visibility timeout. */
const recently = `now() - trunkline._max_receive_gap() - make_interval(secs => queue.visibility_timeout_seconds)`;

/** Only a `Worker` is listed as one, so SQS clients, SQL callers and `push` are known by their receives since a time. */
function isLeftBehind(name: string, since: string): string {
  return `(${isOurs} or ${name} not in (${workedJobs})
    and (queue.id is null or (trunkline._find_receive(queue.id, ${since}, now()) >= ${since}) is not true))`;
}

interface Deployed {
  jobNames: readonly string[];
  queueNames: readonly string[];
  scheduleNames: readonly string[];
  /** What the names of jobs' schedules begin with. */
  schedulePrefix: string;
}

/** Warns of the messages and schedules that nothing will run, and returns the step that marks the deployed jobs. */
export async function planOtherJobs(deployed: Deployed, context: PlanContext): Promise<Step[]> {
  await logMessages(deployed, context);
  await logSchedules(deployed, context);

  const { databases, accountId } = context;
  const mark = hash('sha256', deployed.jobNames.toSorted().join()).slice(0, 12);
  const values = [accountId, deployed.jobNames, mark];
  const ofJobs = 'account_id = $1 and name = any ($2)';
  const { rowCount } = await databases.main.pools.requests.query(
    `select from trunkline.queues where ${ofJobs} and ${markOf('queues')} = $3`,
    values,
  );
  if (rowCount === deployed.jobNames.length) {
    return [];
  }
  const update = `update trunkline.queues
    set declared_limits = declared_limits || jsonb_build_object('deployedWith', $3::text)
    where ${ofJobs} and ${markOf('queues')} is distinct from $3`;
  return [
    {
      home: databases.main,
      targets: [],
      async apply(_trunkline, executor) {
        await executor.query(update, values);
      },
    },
  ];
}

async function logMessages(
  { jobNames, queueNames }: Deployed,
  { databases, accountId, log }: PlanContext,
): Promise<void> {
  const { rows } = await databases.main.pools.requests.query<{ name: string }>(
    `select name from trunkline.queues as queue
    where account_id = $1 and name <> all ($3) and trunkline._is_job(queue)
      and (select id from trunkline.messages where queue_id = queue.id order by id desc limit 1) is not null
      and ${isLeftBehind('queue.name', recently)}
    order by name`,
    [accountId, jobNames, queueNames],
  );
  if (rows.length > 0) {
    log(
      `Other jobs have messages waiting: ${list(rows)}. If one was renamed, run \`trunkline redrive OLD --to NEW --keep-ids\`. If it was removed, keep its definition until they have run, or call deleteQueue.`,
    );
  }
}

async function logSchedules(
  { jobNames, scheduleNames, schedulePrefix }: Deployed,
  { databases, accountId, log }: PlanContext,
): Promise<void> {
  // Empty receives leave no trace, so between two runs it has to be enough that the latest was received.
  const { rows } = await databases.main.pools.requests.query<{ name: string; isCron: boolean }>(
    `select target.name, is_cron as "isCron"
    from (
      select queue_name as name, name = $4 || queue_name as is_cron, max(last_sent_at) as last_sent_at,
        bool_or(starts_with(name, $4 || queue_name)) as is_of_job
      from trunkline.schedules
      where account_id = $1 and queue_name is not null and queue_name <> all ($2) and name <> all ($3)
      group by 1, 2
    ) as target
    left join trunkline.queues as queue on queue.account_id = $1 and queue.name = target.name
    where (is_of_job or trunkline._is_job(queue))
      and ${isLeftBehind('target.name', `least(${recently}, target.last_sent_at)`)}
    order by target.name`,
    [accountId, jobNames, scheduleNames, schedulePrefix],
  );
  for (const { name: jobName } of rows.filter(({ isCron }) => isCron)) {
    const name = schedulePrefix + jobName;
    log(
      `The schedule ${name} belongs to none of these jobs, and keeps sending. If its job is gone, call deleteSchedule({ scheduleName: '${name}' }).`,
    );
  }
  const others = rows.filter(({ isCron }) => !isCron);
  if (others.length > 0) {
    log(
      `Other jobs have schedules that keep sending: ${list(others)}. If one was renamed or removed, find them in the view schedule_overview, and delete them.`,
    );
  }
}

function list(jobs: readonly { name: string }[]): string {
  const names = jobs.slice(0, maxNamed).map(({ name }) => name);
  return names.join(', ') + (jobs.length > maxNamed ? ` and ${jobs.length - maxNamed} more` : '');
}
