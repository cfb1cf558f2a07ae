import type { QueueList, QueueSummary } from '../shapes.ts';

/** How the list of queues is filtered and sorted. Shared with the console's pages, so it imports no server code. */

export const selections = {
  all: () => true,
  // A tenant that is paused in all jobs would otherwise select them all.
  problems: (queue) => queue.problems.some((row) => !isTenantPause(row, queue)),
  messages: (queue) => countMessages(queue) > 0,
  retrying: (queue) => queue.retrying > 0,
  'dead-letters': (queue) => (queue.deadLettersWaiting ?? 0) > 0,
  failed: (queue) => (countFailed(queue) ?? 0) > 0,
  failures: (queue) => (queue.failureRate ?? 0) > 0,
  standard: (queue) => queue.type === 'standard',
  fifo: (queue) => queue.type === 'fifo',
} satisfies Record<string, (queue: QueueSummary) => boolean>;

export const sortValues = {
  messages: countMessages,
  name: (queue) => queue.name,
  type: (queue) => queue.type,
  visible: (queue) => queue.visible,
  queued: countQueued,
  'in-flight': (queue) => queue.inFlight,
  running: countRunning,
  retrying: (queue) => queue.retrying,
  duration: (queue) => queue.processingSeconds?.p95 ?? null,
  delayed: (queue) => queue.delayed,
  oldest: (queue) => queue.oldestVisibleSeconds,
  age: (queue) => queue.oldestMessageSeconds,
  problems: urgencyOf,
  in: (queue) => queue.inPerMinute,
  out: (queue) => queue.outPerMinute,
  failures: (queue) => queue.failureRate,
  'dead-letters': (queue) => queue.deadLettersWaiting,
  failed: countFailed,
} satisfies Record<string, (queue: QueueSummary) => string | number | null>;

type Problem = QueueSummary['problems'][number];

export type Selection = keyof typeof selections;
export type SortKey = keyof typeof sortValues;

function countMessages({ visible, inFlight, delayed }: QueueSummary): number {
  return visible + inFlight + delayed;
}

export function countRunning({
  inFlight,
  retrying,
}: Pick<QueueSummary, 'inFlight' | 'retrying'>): number {
  return Math.max(inFlight - retrying, 0);
}

/** Such a queue would only double the rows of a list of jobs. */
export function isIdleHook(queue: QueueSummary): boolean {
  const { isHook, problems, pausedAt, deadLettersWaiting } = queue;
  return (
    isHook &&
    countMessages(queue) + problems.length === 0 &&
    pausedAt === null &&
    !deadLettersWaiting
  );
}

/** What waits in a dead-letter queue has failed, and is no backlog. */
export function countQueued({ isDeadLetterQueue, visible }: QueueSummary): number | null {
  return isDeadLetterQueue ? null : visible;
}

/** Counts the failures that a queue holds for others, and its own that wait in its dead-letter queue. */
export function countFailed(queue: QueueSummary): number | null {
  const { isDeadLetterQueue, visible, deadLettersWaiting } = queue;
  return isDeadLetterQueue ? visible + (deadLettersWaiting ?? 0) : deadLettersWaiting;
}

/** Later than any problem begins. */
const endOfTimeMs = Date.UTC(10_000);

export function isTenantPause({ problem }: Problem, { pausedAt }: QueueSummary): boolean {
  return problem === 'paused' && pausedAt === null;
}

/** Leaves out dead letters and paused tenants, which can stand for days in many queues without any incident. */
export function listIncidents(queue: QueueSummary): Problem[] {
  return queue.problems.filter(
    (row) => row.problem !== 'dead_letters' && !isTenantPause(row, queue),
  );
}

/** Ranks problems above notices, and those above the rest. Within each, the longest-standing is highest. */
function urgencyOf(queue: QueueSummary): number | null {
  const incidents = listIncidents(queue);
  const problems = incidents.length > 0 ? incidents : queue.problems;
  const [first] = problems;
  if (first === undefined) {
    return null;
  }
  const startsMs = problems
    // Overdue maintenance begins for all queues at once, so it would hide those with a fault of their own.
    .filter(
      ({ problem, severity }) => severity === first.severity && problem !== 'maintenance_overdue',
    )
    .flatMap(({ since }) => (since === null ? [] : Date.parse(since)));
  const rank = first.severity === 'problem' ? 3 : incidents.length > 0 ? 2 : 1;
  return rank * endOfTimeMs - Math.min(endOfTimeMs, ...startsMs);
}

const names = new Intl.Collator('en', { numeric: true });

/** Numbers begin with the highest, names with the first. Queues without a figure come last. */
function compare(a: string | number | null, b: string | number | null): number {
  if (typeof a === 'string' && typeof b === 'string') {
    return names.compare(a, b);
  }
  return Number(b ?? -1) - Number(a ?? -1);
}

export function sortQueues(
  queues: readonly QueueSummary[],
  key: SortKey,
  isReversed: boolean,
): QueueSummary[] {
  const value = sortValues[key];
  const direction = isReversed ? -1 : 1;
  // The collator takes q1 and q01 for equal, and pages need a total order.
  return queues.toSorted(
    (a, b) =>
      direction * compare(value(a), value(b)) ||
      names.compare(a.name, b.name) ||
      (a.name < b.name ? -1 : 1),
  );
}

/** A search ignores case, but names that differ only in case are different queues. */
export function withExactFirst(queues: readonly QueueSummary[], search: string): QueueSummary[] {
  const rank = ({ name }: QueueSummary): number =>
    Number(name === search) + Number(name.toLowerCase() === search.toLowerCase());
  return queues.toSorted((a, b) => rank(b) - rank(a));
}

export function sumQueues(queues: readonly QueueSummary[]): QueueList['totals'] {
  const sum = (
    figure: 'visible' | 'inFlight' | 'retrying' | 'inPerMinute' | 'outPerMinute',
  ): number => queues.reduce((total, queue) => total + (queue[figure] ?? 0), 0);
  return {
    queues: queues.length,
    queuesWithProblems: queues.filter(selections.problems).length,
    visible: sum('visible'),
    failed: queues.reduce(
      (total, queue) => total + (queue.isDeadLetterQueue ? queue.visible : 0),
      0,
    ),
    inFlight: sum('inFlight'),
    retrying: sum('retrying'),
    inPerMinute: sum('inPerMinute'),
    outPerMinute: sum('outPerMinute'),
  };
}
