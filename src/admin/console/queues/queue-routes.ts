import Type from 'typebox';
import type { Access, Resource } from '../../../access/access.ts';
import { queueArn, queueUrl } from '../../../sqs/queue-address.ts';
import { failureRate, type Outcomes } from '../../outcomes.ts';
import { discreetDetail } from '../../queue-problems.ts';
import { allowedOnQueue } from '../access/allowed-actions.ts';
import { keepAllowed } from '../access/visibility.ts';
import { type ConsoleApp, type ConsoleRouteOptions, isAllowed, withQueue } from '../console-app.ts';
import type { ConsoleDatabase } from '../databases/console-database.ts';
import { keepPossible, type NameOf } from '../databases/namesakes.ts';
import { listLargestGroups, listMessageGroups } from '../messages/message-groups.ts';
import {
  groupBacklog,
  history,
  messageGroups,
  type QueueDetails,
  type QueueList,
  type QueueSummary,
  queueDetails,
  queueList,
} from '../shapes.ts';
import type { DeadLetterShare } from '../statistics/dead-letter-shares.ts';
import type { Duration } from '../statistics/durations.ts';
import { readHistory } from '../statistics/queue-history.ts';
import type { QueueStats } from '../statistics/queue-stats.ts';
import { noOutcomes, readOutcomesOf } from '../statistics/recent-outcomes.ts';
import {
  isIdleHook,
  type Selection,
  type SortKey,
  selections,
  sortQueues,
  sortValues,
  sumQueues,
  withExactFirst,
} from './queue-selection.ts';

const maxListed = 1_000;
const maxUrgent = 5;
const maxHours = 90 * 24;

export const queuePath = Type.Object({ name: Type.String() });

/** Adds the calls that show queues. */
export function addQueueRoutes(app: ConsoleApp, calls: ConsoleRouteOptions): void {
  const { database, accessOf, baseUrl } = calls;

  app.get(
    '/queues',
    {
      config: { readsAllDatabases: true },
      schema: {
        summary: 'The queues of the account with their figures',
        querystring: Type.Object({
          search: Type.String({ description: 'A part of the name.', default: '', maxLength: 80 }),
          show: Type.Enum(Object.keys(selections) as Selection[], { default: 'all' }),
          sort: Type.Enum(Object.keys(sortValues) as SortKey[], {
            description: 'Figures begin with the highest.',
            default: 'messages',
          }),
          idleHooks: Type.Boolean({
            description: "Include the empty, healthy queues of jobs' `onFailed`.",
            default: true,
          }),
          exactFirst: Type.Boolean({
            description: 'Begin with the queue whose whole name is `search`.',
            default: false,
          }),
          reversed: Type.Boolean({ default: false }),
          offset: Type.Integer({ default: 0, minimum: 0 }),
          limit: Type.Integer({ default: maxListed, minimum: 1, maximum: maxListed }),
        }),
        response: { 200: queueList },
      },
    },
    async (request): Promise<QueueList> => {
      const { search, show, sort, idleHooks, exactFirst, reversed, offset, limit } = request.query;
      const access = accessOf(request);
      const opened = await database();
      const figures = await opened.listFigures(access.accountId, search);
      const seen = await keepAllowed(figures, (queue) =>
        isAllowed(access, 'GetQueueAttributes', queue),
      );
      // Dead letters and failures are counted for every queue only if they decide which ones are on the page.
      const allShares = [show, sort].some((key) => key === 'dead-letters' || key === 'failed')
        ? await findShares(opened, access, seen)
        : undefined;
      const allOutcomes = [show, sort].includes('failures')
        ? await opened.readLastHourOutcomes(seen)
        : undefined;
      const allDurations =
        sort === 'duration' ? await opened.readLastHourDurations(seen) : undefined;
      const decidingShares =
        allShares ??
        (idleHooks
          ? undefined
          : await findShares(
              opened,
              access,
              seen.filter(({ isHook }) => isHook),
            ));
      const url = baseUrl(request);
      const targets = await opened.deadLetterShares.targetNames(access.accountId);
      const sources = new Map(
        seen.map((queue) => [
          summarize(
            queue,
            decidingShares?.get(queue.name),
            targets,
            access,
            url,
            allOutcomes?.get(queue),
            allDurations?.get(queue),
          ),
          queue,
        ]),
      );
      const matching = [...sources.keys()].filter(
        (queue) => selections[show](queue) && (idleHooks || !isIdleHook(queue)),
      );
      const take = (summaries: QueueSummary[], from: number, count: number): QueueStats[] =>
        summaries.slice(from, from + count).flatMap((summary) => sources.get(summary) ?? []);
      const sorted = sortQueues(matching, sort, reversed);
      const page = take(exactFirst ? withExactFirst(sorted, search) : sorted, offset, limit);
      const urgent = take(
        sortQueues(
          matching.filter(({ problems }) => problems.length > 0),
          'problems',
          false,
        ),
        0,
        maxUrgent,
      );
      const shown = [...new Set([...page, ...urgent])];
      const shares = allShares ?? (await findShares(opened, access, shown));
      const outcomes = allOutcomes ?? (await opened.readLastHourOutcomes(shown));
      const durations = allDurations ?? (await opened.readLastHourDurations(shown));
      const lastHours = await opened.readLastHours(shown);
      const nameOf = await opened.namesakes.namesIn(access.accountId);
      const complete = (queue: QueueStats): QueueSummary =>
        summarize(
          queue,
          shares.get(queue.name),
          targets,
          access,
          url,
          outcomes.get(queue),
          durations.get(queue),
          lastHours.get(queue),
        );
      return {
        queues: page.map((queue) => rename(complete(queue), nameOf)),
        mostUrgent: urgent.map((queue) => rename(complete(queue), nameOf)),
        hasMore: matching.length > offset + limit,
        totals: sumQueues(matching),
        endpoint: url,
      };
    },
  );

  app.get(
    '/queues/:name',
    {
      config: { readsAllDatabases: true },
      schema: {
        summary: 'One queue, with its attributes, its tags and its source queues',
        params: queuePath,
        response: { 200: queueDetails },
      },
    },
    async (request): Promise<QueueDetails> => {
      const { name } = request.params;
      const access = accessOf(request);
      const use = { name, actions: ['GetQueueAttributes'] };
      return await withQueue(calls, request, use, async (queue, opened) => {
        const { databases, region } = opened.engine;
        const { store } = queue.home;
        const found = await opened.figuresOf(queue.home).find(queue);
        const attributes = await store.describeQueue(queue, { region, names: ['All'] });
        const inFlight = Number(attributes['ApproximateNumberOfMessagesNotVisible']);
        const delayed = Number(attributes['ApproximateNumberOfMessagesDelayed']);
        const [counted] = await queue.home.statements.run<{ retrying: number; isJob: boolean }>(
          `select trunkline._report_retrying($1, $2, $3, clock_timestamp())::double precision as retrying,
            exists (select from trunkline.queues as queue where id = $1 and trunkline._is_job(queue)) as "isJob"`,
          [queue.id, inFlight, delayed],
        );
        const page = { after: undefined, limit: maxListed };
        const share = (await findShares(opened, access, [found])).get(found.name);
        const known = await opened.namesakes.namesIn(access.accountId);
        // A script may add the database to any name.
        const nameOf: NameOf = (database, own) =>
          own === queue.name && own !== name ? name : known(database, own);
        // In the other databases, the name means another queue.
        const sharingName = databases.all.filter(
          (one) => known(one.name, queue.name) === known(queue.home.name, queue.name),
        );
        const allowedOn = (one: Resource): string[] =>
          keepPossible(nameOf(found.database, one.name), allowedOnQueue(access, one));
        const summary = summarize(
          {
            ...found,
            ...(await store.readPause(queue.id)),
            ...(await store.readLimits(queue.id)),
          },
          share,
          await opened.deadLetterShares.targetNames(access.accountId),
          access,
          baseUrl(request),
          await readOutcomesOf(queue.home.statements, queue, 60),
          (await opened.readLastHourDurations([found])).get(found),
          (await opened.readLastHours([found])).get(found),
        );
        return {
          ...rename(summary, nameOf),
          // These are exact, and those of the list may be some seconds old.
          visible: Number(attributes['ApproximateNumberOfMessages']),
          inFlight,
          delayed,
          retrying: counted?.retrying ?? 0,
          isJob: counted?.isJob ?? false,
          arn: queueArn({ ...queue, name: nameOf(found.database, queue.name) }, region),
          attributes,
          tags: isAllowed(access, 'ListQueueTags', queue) ? await store.listQueueTags(queue) : {},
          sourceQueues: isAllowed(access, 'ListDeadLetterSourceQueues', queue)
            ? await databases.listReachableSourceNames(queue, page, sharingName)
            : [],
          allowedActions: allowedOn(queue),
          deadLetterQueueDetails: share?.queue ?? null,
          formerDeadLetterQueues: (share?.former ?? []).map(({ holder, ...counts }) => ({
            name: nameOf(found.database, holder.name),
            ...counts,
            allowedActions: allowedOn(holder),
          })),
          deadLetterQueueAllowedActions: found.deadLetterQueue
            ? allowedOn(found.deadLetterQueue)
            : null,
        };
      });
    },
  );

  app.get(
    '/queues/:name/history',
    {
      schema: {
        summary: 'The figures of a queue over the last hours',
        params: queuePath,
        querystring: Type.Object({
          hours: Type.Integer({ default: 3, minimum: 1, maximum: maxHours }),
        }),
        response: { 200: history },
      },
    },
    async (request) => {
      const { name } = request.params;
      const use = { name, actions: ['GetQueueAttributes'] };
      return await withQueue(calls, request, use, async (queue, opened) => {
        const found = await opened.figuresOf(queue.home).find(queue);
        return await readHistory(queue.home.statements, found, request.query.hours);
      });
    },
  );

  app.get(
    '/queues/:name/groups',
    {
      schema: {
        summary:
          'Message groups: of a FIFO queue the stuck and the blocked ones first, of a standard queue the noisy ones',
        params: queuePath,
        querystring: Type.Object({
          blocked: Type.Optional(
            Type.Boolean({ description: 'Only blocked ones, or the others.' }),
          ),
          search: Type.String({ description: 'How the id begins.', default: '', maxLength: 128 }),
          limit: Type.Integer({ default: 100, minimum: 1, maximum: 1_000 }),
        }),
        response: { 200: messageGroups },
      },
    },
    async (request) => {
      const { name } = request.params;
      const use = { name, actions: ['ReceiveMessage'] };
      return await withQueue(calls, request, use, async (queue) => ({
        groups: await listMessageGroups(queue.home.statements, queue, request.query),
      }));
    },
  );

  app.get(
    '/queues/:name/group-backlog',
    {
      schema: {
        summary: 'The largest message groups of a queue',
        params: queuePath,
        querystring: Type.Object({
          limit: Type.Integer({ default: 100, minimum: 1, maximum: 1_000 }),
        }),
        response: { 200: groupBacklog },
      },
    },
    async (request) => {
      const use = { name: request.params.name, actions: ['ReceiveMessage'] };
      return await withQueue(calls, request, use, async (queue) => ({
        groups: await listLargestGroups(queue.home.statements, queue, request.query.limit),
      }));
    },
  );
}

/** Leaves out the dead-letter queues that the caller may not see. */
async function findShares(
  { deadLetterShares, namesakes }: ConsoleDatabase,
  access: Access,
  queues: readonly QueueStats[],
): Promise<Map<string, DeadLetterShare>> {
  const mayView = (queue: Resource): boolean => isAllowed(access, 'GetQueueAttributes', queue);
  return new Map([
    ...(await deadLetterShares.of(access.accountId, queues, mayView)),
    ...(await namesakes.findShares(access.accountId, queues, mayView)),
  ]);
}

/** A namesake's URL changes with its name, so that no action of SQS reaches another queue through it. */
function rename(summary: QueueSummary, nameOf: NameOf): QueueSummary {
  const { database, name: own, deadLetterQueue } = summary;
  summary.name = nameOf(database, own);
  summary.url += summary.name.slice(own.length);
  summary.deadLetterQueue = deadLetterQueue && nameOf(database, deadLetterQueue);
  return summary;
}

function mayViewDeadLetters(access: Access, { deadLetterQueue }: QueueStats): boolean {
  return deadLetterQueue !== undefined && isAllowed(access, 'GetQueueAttributes', deadLetterQueue);
}

function showProblems(queue: QueueStats, access: Access): QueueSummary['problems'] {
  return queue.problems.map((one) => {
    const mayRead =
      one.problem === 'dead_letters'
        ? mayViewDeadLetters(access, queue)
        : isAllowed(access, 'ReceiveMessage', queue);
    return {
      problem: one.problem,
      severity: one.severity,
      since: one.since?.toISOString() ?? null,
      detail: mayRead ? one.detail : discreetDetail(one),
    };
  });
}

/** Names each member, since a copy of the rest would take ten times as long for a thousand queues. */
function summarize(
  queue: QueueStats,
  share: DeadLetterShare | undefined,
  deadLetterTargets: ReadonlySet<string>,
  access: Access,
  baseUrl: string,
  outcomes: Outcomes = noOutcomes,
  processingSeconds: Duration = null,
  lastHour: number[] = [],
): QueueSummary {
  return {
    name: queue.name,
    url: queueUrl(baseUrl, queue),
    database: queue.database,
    type: queue.isFifo ? 'fifo' : 'standard',
    visible: queue.visible,
    inFlight: queue.inFlight,
    retrying: queue.retrying,
    delayed: queue.delayed,
    oldestVisibleSeconds: queue.oldestVisibleSeconds,
    oldestMessageSeconds: queue.oldestMessageSeconds,
    problems: showProblems(queue, access),
    inPerMinute: queue.inPerMinute,
    outPerMinute: queue.outPerMinute,
    lastHourOutcomes: outcomes,
    failureRate: failureRate(outcomes),
    processingSeconds,
    isHook: queue.isHook,
    deadLetterQueue: queue.deadLetterQueue?.name ?? null,
    isDeadLetterQueue: deadLetterTargets.has(queue.name),
    deadLettersWaiting: share?.waiting ?? null,
    hasUncountedDeadLetters: false,
    noisyGroups: queue.noisyGroups,
    unattendedSeconds: queue.unattendedSeconds,
    stuckGroupId:
      queue.stuckGroupId !== null && isAllowed(access, 'ReceiveMessage', queue)
        ? queue.stuckGroupId
        : null,
    leftToMove: queue.leftToMove,
    pausedAt: queue.pausedAt?.toISOString() ?? null,
    pausedBy: queue.pausedBy,
    maxInFlight: queue.maxInFlight,
    maxPerSecond: queue.maxPerSecond,
    maxInFlightPerGroup: queue.maxInFlightPerGroup,
    limitedBy: queue.limitedBy,
    lastHour,
  };
}
