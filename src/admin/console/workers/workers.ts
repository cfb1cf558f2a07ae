import type { Access } from '../../../access/access.ts';
import type { Databases } from '../../../engine/routing/databases.ts';
import { keepAllowed, readViewer } from '../access/visibility.ts';
import { isAllowed } from '../console-app.ts';
import type { ListedWorker, RunningJob, WorkerList } from './worker-shapes.ts';

const maxWorkers = 500;
const maxRunningJobs = 200;
const maxQueuesPerWorker = 50;

/** Takes the account, and the names of the queues that the caller may view, or null for all. */
const viewableJobs = `select * from trunkline.worker_jobs
  where account_id = $1 and ($2::text[] is null or queue_name in (select unnest($2)))`;

const workersStatement = `select
    worker_id as "workerId", host, pid, label, state,
    trunkline._iso_time(started_at) as "startedAt",
    date_part('epoch', statement_timestamp() - seen_at) as "silentSeconds",
    summed.*,
    count(*) over ()::integer as "workerTotal",
    sum(summed.running) over ()::double precision as "runningTotal"
  from trunkline.workers
  join (
    select
      worker_id,
      sum(running)::double precision as running,
      date_part('epoch', statement_timestamp() - min(running_since[1])) as "longestSeconds",
      count(*)::integer as "queueCount",
      to_json((array_agg(
        json_build_object(
          'name', queue_name, 'running', running, 'concurrency', concurrency,
          'maxInFlight', (select max_in_flight from trunkline.queues where account_id = $1 and name = job.queue_name),
          'isWaitingAfterCrash', is_waiting_after_crash
        )
        order by running desc, is_waiting_after_crash desc, queue_name
      ))[:${maxQueuesPerWorker}]) as queues
    from (${viewableJobs}) as job
    group by worker_id
  ) as summed using (worker_id)
  order by "longestSeconds" desc nulls last, host, pid, worker_id
  limit ${maxWorkers}`;

const runningStatement = `select
    worker_id as "workerId", host, pid, label, queue_name as "queueName", message_id as "messageId",
    trunkline._iso_time(since) as "startedAt",
    date_part('epoch', statement_timestamp() - since) as "runningSeconds",
    (
      select stored.message_key
      from trunkline._possible_locations(longest.message_id) as location
      cross join lateral (
        select message_id, message_key
        from trunkline.messages
        where id = location.id
          and queue_id = (select id from trunkline.queues where account_id = $1 and name = longest.queue_name)
        limit 1
      ) as stored
      where stored.message_id = longest.message_id
      limit 1
    ) as "messageKey"
  from (
    select worker_id, host, pid, label, queue_name, message_id, since
    from (${viewableJobs}) as job
    cross join lateral unnest(running_message_ids, running_since) as run (message_id, since)
    order by since, message_id
    limit ${maxRunningJobs}
  ) as longest
  order by since, message_id`;

type WorkerRow = ListedWorker & { workerTotal: number; runningTotal: number };

/** Lists the workers that handle a queue which the caller may view, with a fixed number of statements. */
export async function listWorkers(databases: Databases, access: Access): Promise<WorkerList> {
  const viewer = access.user && (await readViewer(databases, access));
  const targetOf = (queueName: string) => ({ queueName, topicName: null });
  const lists = await databases.queryAll(async ({ statements }) => {
    let viewable: string[] | null = null;
    if (viewer !== undefined) {
      const rows = await statements.run<{ name: string }>(
        'select distinct unnest(queue_names) as name from trunkline.workers where account_id = $1',
        [access.accountId],
      );
      const names = rows.map(({ name }) => name);
      viewable = await keepAllowed(names, (name) => viewer.mayView(targetOf(name)));
    }
    const values = [access.accountId, viewable];
    return {
      workers: await statements.run<WorkerRow>(workersStatement, values),
      running: await statements.run<RunningJob>(runningStatement, values),
    };
  });
  const mayPeek = (name: string): boolean =>
    viewer === undefined || isAllowed(access, 'ReceiveMessage', viewer.resourceOf(targetOf(name)));
  const sum = (total: 'workerTotal' | 'runningTotal'): number =>
    lists.reduce((all, { workers }) => all + (workers[0]?.[total] ?? 0), 0);
  return {
    workers: lists
      .flatMap(({ workers }) => workers)
      .sort((a, b) => (b.longestSeconds ?? -1) - (a.longestSeconds ?? -1))
      .slice(0, maxWorkers),
    runningJobs: lists
      .flatMap(({ running }) => running)
      .sort((a, b) => b.runningSeconds - a.runningSeconds)
      .slice(0, maxRunningJobs)
      .map((job) => (mayPeek(job.queueName) ? job : { ...job, messageId: null, messageKey: null })),
    totals: { workers: sum('workerTotal'), running: sum('runningTotal') },
  };
}
