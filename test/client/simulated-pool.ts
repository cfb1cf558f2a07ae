import { vi } from 'vitest';
import { Budget } from '../../src/client/consumer/budget.ts';
import { workerKey } from '../../src/client/consumer/options.ts';
import type { Exchange, ReceiveRequest } from '../../src/client/consumer/source.ts';
import { Consumer } from '../../src/client/index.ts';

const kinds = {
  spare: { isLast: false, isInterrupted: false },
  last: { isLast: true, isInterrupted: false },
  suspect: { isLast: false, isInterrupted: true },
  both: { isLast: true, isInterrupted: true },
};
type Kind = keyof typeof kinds;

export interface Queue {
  /** How long each message takes. The backlog is endless. */
  durationMs: number;
  attempts?: number;
  concurrency?: number;
  /** Every third receive skips the returning messages, as if another had locked them. */
  isContended?: boolean;
  /** These come to the front of the queue at `atMs`. */
  returning?: Kind[];
  atMs?: number;
  /** When another process takes them. */
  untilMs?: number;
  /** How long a request takes to arrive, and so does its response. */
  latencyMs?: number;
}

const sleep = (durationMs: number) => new Promise((resolve) => setTimeout(resolve, durationMs));
const create = (kind: Kind, isReturning: boolean) => ({
  ...kinds[kind],
  kind,
  isReturning,
  body: kind,
  receiveCount: isReturning && kind !== 'spare' ? 3 : 1,
});
type Simulated = ReturnType<typeof create>;

/** Follows `_pass_last_attempts` and `_trim_claim`. */
function claim(visible: Simulated[], limit: number, exchange: Exchange, maxReceiveCount: number) {
  const passed = exchange.isPassing ? visible.filter(({ isLast }) => isLast) : [];
  const claimed = visible.filter((message) => !passed.includes(message)).slice(0, limit);
  const messages: Simulated[] = [];
  let [{ freeSlots }, isCut] = [exchange, false];
  let waitUntil: 'started' | 'ended' | null = null;
  for (const message of claimed) {
    const comesAlone = message.isInterrupted;
    const isEndangered = message.isLast && (comesAlone || exchange.isIsolating);
    freeSlots -= Number(message.kind !== 'spare');
    isCut ||= freeSlots < 0 || (comesAlone && messages.length > 0);
    isCut ||= Boolean(isEndangered && (exchange.isIsolating || exchange.isBusy));
    if (!isCut) {
      messages.push(message);
      isCut = comesAlone;
      waitUntil = comesAlone ? 'started' : null;
    }
    if (isEndangered) {
      waitUntil = 'ended';
      break;
    }
  }
  const described = waitUntil === 'ended' ? claimed.filter(({ isLast }) => isLast) : passed;
  const isInterrupted = described.some((message) => message.isInterrupted);
  const lastAttempts = described.length > 0 ? { isInterrupted, maxReceiveCount } : null;
  const hasLastAttempt = messages.some(({ isLast }) => isLast);
  return { messages, report: { waitUntil, hasLastAttempt, lastAttempts } };
}

function openSource(queue: Queue, pool: object) {
  const { attempts = 2, returning = [], atMs = 1_000, latencyMs = 2 } = queue;
  const backlog = attempts === 1 ? 'last' : 'spare';
  let receives = 0;
  let front: Simulated[] = [];
  setTimeout(() => front.push(...returning.map((kind) => create(kind, true))), atMs);
  if (queue.untilMs !== undefined) {
    setTimeout(() => front.splice(0), queue.untilMs);
  }
  const succeed = async (all: readonly unknown[]) => all.map(() => true);
  return {
    queueName: 'jobs',
    receiveLimit: 1_000,
    canExchange: true,
    transactions: pool,
    async receive({ maxNumberOfMessages: limit, exchange }: Required<ReceiveRequest>) {
      const terms = { ...exchange };
      await sleep(latencyMs);
      const unlocked = queue.isContended && ++receives % 3 === 0 ? [] : front;
      const visible = unlocked.concat(Array.from({ length: limit }, () => create(backlog, false)));
      const { messages, report } = claim(visible, limit, terms, attempts);
      front = front.filter((message) => !messages.includes(message));
      await sleep(latencyMs);
      const deleted = await succeed(exchange.finished);
      exchange.onReport({ ...report, deleted, hasMore: true, limitsInFlight: false });
      return messages;
    },
    delete: succeed,
    changeVisibility: succeed,
    async release(messages: Simulated[]) {
      front.unshift(...messages);
      return messages.length;
    },
  };
}

/** Runs real consumers on one pool under fake timers, until all returning messages have ended or ten minutes are over. */
export async function simulate(queues: Queue[], concurrency?: number) {
  const [pool, startMs, running] = [{}, performance.now(), new Set<Simulated>()];
  const budget = concurrency === undefined ? undefined : new Budget(concurrency);
  const nowMs = () => performance.now() - startMs;
  const result = {
    left: queues.flatMap(({ returning = [], untilMs }) => (untilMs ? [] : returning)).length,
    /** How often a last attempt was running beside another message from a crash. */
    endangered: 0,
    /** The kinds that did not always run alone. */
    accompanied: new Set<Kind>(),
    /** How many messages each queue has started. */
    started: queues.map(() => 0),
    /** For each queue, when its last returning message started. */
    lastStartsMs: queues.map(() => Number.POSITIVE_INFINITY),
  };
  const consumers = queues.map((queue, index) => {
    const startsMs = [0];
    let unstarted = queue.returning?.length ?? 0;
    async function handler(message: Simulated) {
      for (const other of running) {
        result.accompanied.add(other.kind).add(message.kind);
        result.endangered += Number(other.isLast && message.isInterrupted);
        result.endangered += Number(message.isLast && other.isInterrupted);
      }
      result.started[index] = startsMs.push(nowMs()) - 1;
      if (message.isReturning && --unstarted === 0) {
        result.lastStartsMs[index] = nowMs();
      }
      running.add(message);
      await sleep(queue.durationMs);
      running.delete(message);
      result.left -= Number(message.isReturning);
    }
    const options = {
      source: openSource(queue, pool),
      concurrency: queue.concurrency ?? 3,
      maintenance: false,
      handler,
    };
    const consumer = new Consumer({ ...options, [workerKey]: { budget } } as never);
    consumer.start();
    return { consumer, startsMs };
  });
  while (result.left > 0 && nowMs() < 600_000) {
    await vi.advanceTimersByTimeAsync(1_000);
  }
  const gapsMs = consumers.map(({ startsMs }) =>
    Math.max(...startsMs.map((atMs, index) => (startsMs[index + 1] ?? nowMs()) - atMs)),
  );
  const stopped = consumers.map(({ consumer }) => consumer.stop({ timeoutMs: 60_000 }));
  await vi.advanceTimersByTimeAsync(65_000);
  await Promise.all(stopped);
  vi.clearAllTimers();
  return { ...result, gapsMs };
}
