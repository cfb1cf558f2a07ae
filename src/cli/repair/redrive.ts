import { setTimeout as sleep } from 'node:timers/promises';
import type { Pool } from 'pg';
import type { Argv } from 'yargs';
import type { LocatedQueue } from '../../engine/queue-database.ts';
import { actingFor } from '../../postgres/stores/actor.ts';
import { filterOf } from '../arguments/message-filter.ts';
import { queueName, wholeNumber } from '../arguments/options.ts';
import { withDatabases } from '../command-database.ts';
import { CommandError } from '../command-error.ts';
import { clearProgress, remark, report, showProgress } from '../terminal/output.ts';
import { backlogRepairOptions, hasConditions, listSources, repairMatches } from './repair.ts';

const lookPauseMs = 250;
/** A server or Consumer moves the first messages within a second or two. */
const sayAfterMs = 10_000;

const startTask = 'select trunkline.start_message_move_task($1, $2, $3)';

interface MoveTask {
  status: string;
  moved: number;
  toMove: number;
  superseded?: number;
  failureReason: string | null;
}

/** The command that moves the messages of a dead-letter queue. */
export function redriveCommand(parser: Argv<{ json: boolean }>) {
  return parser.command(
    'redrive <queue>',
    'Return dead letters to their source queues: all, or those that match a search',
    (options) =>
      options.positional('queue', queueName).options({
        ...backlogRepairOptions,
        to: { type: 'string', describe: 'A queue that gets all of them instead' },
        'keep-ids': {
          type: 'boolean',
          default: false,
          describe: 'Keep message IDs and errors, as job.retry does',
        },
        rate: wholeNumber('Messages per second, at most'),
        wait: {
          type: 'boolean',
          default: true,
          describe: 'Show the progress until the end; --no-wait only starts it',
        },
      }),
    async (options) => {
      const { queue, to, keepIds, rate, wait, json } = options;
      const filter = filterOf(options);
      const request = { action: 'redrive', filter, to, keepsIds: keepIds } as const;
      if ((keepIds || hasConditions(filter)) && (rate !== undefined || !wait)) {
        throw new CommandError(
          `--rate and --no-wait cannot be combined with ${keepIds ? '--keep-ids' : 'a search'}.`,
        );
      }
      if (hasConditions(filter)) {
        return await repairMatches(request, options);
      }
      await withDatabases({ queue }, async ({ pool, databases, accountId, findQueue, actor }) => {
        const source = await findQueue(queue);
        await databases.routeSources(
          source.home,
          source,
          to === undefined ? to : { accountId, name: to },
        );
        if (keepIds) {
          // A move task cannot keep IDs. Its checks still apply, because nothing asks before the whole queue moves.
          if (!(await isRename(pool, source, to))) {
            await tryStart(pool, [queue, to, rate]);
          }
          return await repairMatches(request, { ...options, yes: true });
        }
        if (options.dryRun) {
          await tryStart(pool, [queue, to, rate]);
          await repairMatches(request, options);
          return await noteDelayed(pool, source, to);
        }
        // The task may move the messages before they could be counted.
        const sources = await countBySource(pool, source);
        await pool.query(...actingFor(actor, startTask, [queue, to, rate]));
        listSources(sources);
        const task = wait ? await follow(pool, source) : await readLatestTask(pool, source);
        await noteDelayed(pool, source, to);
        if (task.status === 'FAILED' || task.status === 'CANCELLED') {
          const advice =
            task.failureReason === 'CouldNotDetermineMessageSource'
              ? ' The next message has no source queue. Specify a destination with --to.'
              : '';
          throw new CommandError(
            `The move ended after ${task.moved} messages: ${task.failureReason ?? 'it was canceled'}.${advice}`,
          );
        }
        const skipped = task.superseded
          ? ` Skipped: ${task.superseded} superseded by a newer job with the same key.`
          : '';
        const summary = wait ? `Messages moved: ${task.moved}.${skipped}` : 'The move has started.';
        report(json, task, summary);
      });
    },
  );
}

/** Starts the task and rolls it back, so that a command fails for the same reasons as the task would. */
async function tryStart(pool: Pool, values: unknown[]): Promise<void> {
  const client = await pool.connect();
  try {
    await client.query('begin');
    await client.query(startTask, values);
  } finally {
    await client.query('rollback').finally(() => client.release());
  }
}

/** A job hands its messages to another job when it is renamed, although it is no dead-letter queue. */
async function isRename(
  pool: Pool,
  source: LocatedQueue,
  to: string | undefined,
): Promise<boolean> {
  const { rowCount } = await pool.query(
    'select from trunkline.queues as queue where account_id = $1 and name in ($2, $3) and trunkline._is_job(queue)',
    [source.accountId, source.name, to],
  );
  return rowCount === 2;
}

async function countBySource(pool: Pool, { id }: LocatedQueue): Promise<[string, number][]> {
  const { rows } = await pool.query<{ counts: Record<string, number> }>(
    'select trunkline._dead_letters_by_source($1) as counts',
    [id],
  );
  return Object.entries(rows[0]?.counts ?? {});
}

/** A move task takes only visible messages, as in SQS, whereas a search takes delayed ones too. */
async function noteDelayed(
  pool: Pool,
  { id, name }: LocatedQueue,
  to: string | undefined,
): Promise<void> {
  const { rows } = await pool.query<{ delayed: number }>(
    'select delayed::double precision from trunkline._queue_counts($1)',
    [id],
  );
  const delayed = rows[0]?.delayed ?? 0;
  if (delayed > 0) {
    const command = `trunkline redrive ${name} --state delayed --keep-ids`;
    const advice =
      to === undefined
        ? `\`${command}\`. Add --to for those without a source queue`
        : `\`${command} --to ${to}\``;
    remark(
      `A move task skips delayed messages, and ${name} has ${delayed.toLocaleString('en')}. To move them, run ${advice}.`,
    );
  }
}

async function readLatestTask(pool: Pool, { accountId, name }: LocatedQueue): Promise<MoveTask> {
  const { rows } = await pool.query<Required<MoveTask>>(
    `select
      status,
      approximate_number_of_messages_moved::double precision as moved,
      approximate_number_of_messages_to_move::double precision as "toMove",
      failure_reason as "failureReason",
      (
        select coalesce(progress.superseded, 0)::double precision
        from trunkline.message_move_tasks as task
        join trunkline.message_move_progress as progress on progress.task_id = task.id
        where (task.account_id, task.source_name, task.started_at) = ($2, $1, listed.started_at)
        order by progress.version desc
        limit 1
      ) as superseded
    from trunkline.list_message_move_tasks($1, 1) as listed`,
    [name, accountId],
  );
  if (rows[0] === undefined) {
    throw new CommandError(`The queue ${name} has been deleted.`);
  }
  const { superseded, ...task } = rows[0];
  return superseded > 0 ? { ...task, superseded } : task;
}

/** Returns the task when it has ended. */
async function follow(pool: Pool, queue: LocatedQueue): Promise<MoveTask> {
  const startedAtMs = performance.now();
  let hasSaidSo = false;
  for (;;) {
    const task = await readLatestTask(pool, queue);
    if (task.status !== 'RUNNING') {
      clearProgress();
      return task;
    }
    const handled = task.moved + (task.superseded ?? 0);
    showProgress(`${handled} of ${task.toMove}`, handled / Math.max(task.toMove, 1));
    if (!hasSaidSo && handled === 0 && performance.now() - startedAtMs > sayAfterMs) {
      hasSaidSo = true;
      remark(
        'No messages have moved yet. Maintenance moves them, so a server, a database Consumer or a scheduled run_maintenance() must be running.',
      );
    }
    await sleep(lookPauseMs);
  }
}
