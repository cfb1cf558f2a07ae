import { setTimeout as sleep } from 'node:timers/promises';
import { type Expression, type NotNull, sql } from 'kysely';
import type { Pool } from 'pg';
import type { Argv } from 'yargs';
import { duration } from '../../admin/duration.ts';
import type { Outcomes } from '../../admin/outcomes.ts';
import { type QueueProblem, readProblems } from '../../admin/queue-problems.ts';
import { onThisNode } from '../../postgres/statements/this-node.ts';
import { typedDatabase } from '../../postgres/statements/typed-database.ts';
import { requireSchema, withEachDatabase } from '../command-database.ts';
import { explain } from '../command-error.ts';
import { moveCommands } from '../move/move-queues.ts';
import { host } from '../terminal/host.ts';
import { remark, report, styled, table } from '../terminal/output.ts';
import { flushOutput, writeOutput } from '../terminal/standard-output.ts';
import { describePause } from './pause.ts';

const watchPauseMs = 2_000;
const clearScreen = '\x1b[1;1H\x1b[0J';

interface QueueBacklog {
  /** Where it lives, if the server has several databases. */
  database?: string;
  accountId: string;
  queueName: string;
  visible: number;
  inFlight: number;
  delayed: number;
  retrying: number;
  oldestVisibleSeconds: number | null;
  inPerMinute: number | null;
  outPerMinute: number | null;
  drainSeconds: number | null;
  pausedAt: Date | null;
  pausedBy: string | null;
  maxInFlight: number | null;
  maxPerSecond: number | null;
  maxInFlightPerGroup: number | null;
  limitedBy: string | null;
  stuckGroupId: string | null;
  deadLetters: number | null;
  missingDeadLetterQueue: string | null;
  lastReceivedAt: Date | null;
  unattendedSeconds: number | null;
  lastHour: Outcomes;
  oldestMessageSeconds: number | null;
  problems: Omit<QueueProblem, 'accountId' | 'name'>[];
}

const lastHourOutcomes = sql<Outcomes>`(
  select json_build_object(
    'sent', sent, 'deleted', deleted, 'failed', failed,
    'timedOut', trunkline._recent_timeouts(queue, now() - interval '1 hour'),
    'deadLettered', dead_lettered, 'expired', expired, 'discarded', discarded
  )
  from trunkline.queues as queue, trunkline._recent_outcomes(queue, now() - interval '1 hour')
  where queue.account_id = queue_backlog.account_id and queue.name = queue_backlog.queue_name
)`;

/** One in another database has a forwarding queue here. */
const missingDeadLetterQueue = sql<string | null>`(
  select target.name
  from trunkline.queues as queue, split_part(queue.dead_letter_target_arn, ':', 6) as target (name)
  where queue.account_id = queue_backlog.account_id and queue.name = queue_backlog.queue_name
    and not exists (select from trunkline.queues where account_id = queue.account_id and name = target.name)
)`;

async function readBacklogs(prefix: string): Promise<QueueBacklog[]> {
  const backlogs = await withEachDatabase(
    async (database) => {
      await requireSchema(database, { onlyReads: true });
      const { pool, name } = database;
      const found = await readBacklogsOf(pool, prefix);
      return name === undefined ? found : found.map((one) => ({ database: name, ...one }));
    },
    (error, name) => {
      if (name === undefined) {
        throw error;
      }
      remark(`${name}: ${explain(error)}`);
      return [];
    },
  );
  return backlogs.flat();
}

async function readBacklogsOf(pool: Pool, prefix: string): Promise<QueueBacklog[]> {
  const seconds = (interval: Expression<unknown>) =>
    sql<number | null>`extract(epoch from ${interval})::float8`;
  const problems = new Map<string, QueueBacklog['problems']>();
  for (const { accountId, name, ...problem } of await readProblems(typedDatabase(pool), {
    prefix,
  })) {
    problems.getOrInsert(`${accountId}/${name}`, []).push(problem);
  }
  const backlogs = await typedDatabase(pool)
    .selectFrom('trunkline.queue_backlog')
    .select(({ cast, ref }) => [
      'account_id as accountId',
      'queue_name as queueName',
      cast<number>('visible', 'float8').as('visible'),
      cast<number>('in_flight', 'float8').as('inFlight'),
      cast<number>('delayed', 'float8').as('delayed'),
      cast<number>('retrying', 'float8').as('retrying'),
      seconds(ref('oldest_visible_age')).as('oldestVisibleSeconds'),
      cast<number | null>('in_per_minute', 'float8').as('inPerMinute'),
      cast<number | null>('out_per_minute', 'float8').as('outPerMinute'),
      seconds(ref('estimated_drain_time')).as('drainSeconds'),
      'paused_at as pausedAt',
      'paused_by as pausedBy',
      'max_in_flight as maxInFlight',
      'max_per_second as maxPerSecond',
      'max_in_flight_per_group as maxInFlightPerGroup',
      'limited_by as limitedBy',
      'stuck_group_id as stuckGroupId',
      cast<number | null>('dead_letters', 'float8').as('deadLetters'),
      missingDeadLetterQueue.as('missingDeadLetterQueue'),
      'last_received_at as lastReceivedAt',
      seconds(ref('unattended_for')).as('unattendedSeconds'),
      lastHourOutcomes.as('lastHour'),
      seconds(ref('oldest_message_age')).as('oldestMessageSeconds'),
    ])
    .where(onThisNode)
    .where(({ fn, val }) => fn('starts_with', ['queue_name', val(prefix)]))
    .where((eb) => eb('forwards_to', 'is', null).or(sql`visible + in_flight + delayed`, '>', 0))
    .orderBy('account_id')
    .orderBy('queue_name')
    .$narrowType<{ accountId: NotNull; queueName: NotNull }>()
    .execute();
  return backlogs.map((queue) => ({
    ...queue,
    problems: problems.get(`${queue.accountId}/${queue.queueName}`) ?? [],
  }));
}

/**
 * Returns the notes below the table that say that a queue is paused, at a limit, retrying messages or missing its
 * dead-letter queue. A pause or limit that is listed among the queue's problems gets no note, or it would be printed twice.
 */
function describeState(queue: QueueBacklog): string[] {
  const { queueName, pausedAt, pausedBy, limitedBy, retrying, problems } = queue;
  const lacks = (name: QueueProblem['problem']): boolean =>
    problems.every(({ problem }) => problem !== name);
  const held =
    limitedBy === 'max_in_flight_per_group' ? 'the messages of some groups' : 'its messages';
  return [
    pausedAt && lacks('paused') && describePause(queueName, pausedAt, pausedBy),
    limitedBy && lacks('limited') && `${queueName}: the limit ${limitedBy} holds back ${held}.`,
    retrying > 0 &&
      `${queueName}: ${retrying} of the messages in flight ${retrying === 1 ? 'is' : 'are'} retrying.`,
    queue.missingDeadLetterQueue &&
      `${queueName}: its dead-letter queue ${queue.missingDeadLetterQueue} does not exist, so failing messages are retried until they expire.`,
  ].flatMap((note) => note || []);
}

function tableOfBacklogs(backlogs: readonly QueueBacklog[]): string {
  const hasDatabases = backlogs.some(({ database }) => database !== undefined);
  const hasAccounts = new Set(backlogs.map(({ accountId }) => accountId)).size > 1;
  const rate = (perMinute: number | null) => (perMinute === null ? '-' : perMinute.toFixed(0));
  const problemsOf = (wanted: QueueProblem['severity'], color: 'red' | 'yellow'): string[] =>
    backlogs.flatMap(({ queueName, problems }) =>
      problems
        .filter(({ severity }) => severity === wanted)
        .map(({ problem, detail }) => `${queueName}: ${styled(color, problem)}. ${detail}`),
    );
  const figures = table(
    [
      ...(hasDatabases ? ['database'] : []),
      ...(hasAccounts ? ['account'] : []),
      ...['queue', 'visible', 'in flight', 'delayed', 'oldest', 'in/min', 'out/min', 'empty in'],
      ...['deleted/h', 'failed/h', 'dead letters', 'timed out/h', 'oldest message'],
    ],
    backlogs.map((queue) => [
      ...(hasDatabases ? [queue.database ?? ''] : []),
      ...(hasAccounts ? [queue.accountId] : []),
      queue.queueName,
      String(queue.visible),
      String(queue.inFlight),
      String(queue.delayed),
      duration(queue.oldestVisibleSeconds),
      rate(queue.inPerMinute),
      rate(queue.outPerMinute),
      queue.pausedAt ? 'paused' : duration(queue.drainSeconds),
      String(queue.lastHour.deleted),
      String(queue.lastHour.failed),
      String(queue.deadLetters ?? '-'),
      String(queue.lastHour.timedOut),
      duration(queue.oldestMessageSeconds),
    ]),
  );
  return [
    figures,
    ...problemsOf('problem', 'red'),
    ...problemsOf('notice', 'yellow'),
    ...backlogs.flatMap(describeState),
  ].join('\n');
}

function firstLines(text: string, count: number): string {
  return text.split('\n').slice(0, count).join('\n');
}

/** The command that shows the backlog of the queues. */
export function queuesCommand(parser: Argv<{ json: boolean }>) {
  return parser.command(
    'queues [prefix]',
    'Show what waits in the queues',
    (options) =>
      moveCommands(options)
        .positional('prefix', {
          type: 'string',
          default: '',
          describe: 'Only queues whose names begin with it',
        })
        .option('watch', {
          type: 'boolean',
          default: false,
          describe: 'Show it again every two seconds, until Ctrl-C',
        }),
    async ({ prefix, watch, json }) => {
      const isScreen = watch && host().stdout.isTTY;
      const show = (backlogs: QueueBacklog[]) => {
        const text = backlogs.length > 0 ? tableOfBacklogs(backlogs) : 'There is no such queue.';
        if (isScreen) {
          writeOutput(clearScreen);
        }
        report(json, backlogs, isScreen ? firstLines(text, Number(host().stdout.rows) - 1) : text);
      };
      show(await readBacklogs(prefix));
      while (watch) {
        await flushOutput();
        await sleep(watchPauseMs);
        // While the database restarts or fails over, somebody wants to see when it is back.
        await readBacklogs(prefix).then(show, (error: unknown) => remark(explain(error)));
      }
    },
  );
}
