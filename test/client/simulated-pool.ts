import { vi } from 'vitest';
import { Budget } from '../../src/client/consumer/budget.ts';
import { workerKey } from '../../src/client/consumer/options.ts';
import type { Exchange, ReceiveRequest } from '../../src/client/consumer/source.ts';
import { Consumer } from '../../src/client/index.ts';

const kinds = {
  spare: { isLast: false, interruptions: 0 },
  last: { isLast: true, interruptions: 0 },
  suspect: { isLast: false, interruptions: 1 },
  once: { isLast: true, interruptions: 1 },
  looping: { isLast: true, interruptions: 2 },
};
type Kind = keyof typeof kinds;

export interface Queue {
  durationMs: number;
  /** The kind of the messages in its endless backlog. */
  backlog?: Kind;
  /** These come to the front of the queue at `atMs`. */
  returning?: Kind[];
  atMs?: number;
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
function claim(visible: Simulated[], limit: number, exchange: Exchange, canPass: boolean) {
  const passed = exchange.isPassing ? visible.filter(({ isLast }) => isLast) : [];
  const claimed = visible.filter((message) => !passed.includes(message)).slice(0, limit);
  const messages: Simulated[] = [];
  let [{ freeSlots }, isCut] = [exchange, false];
  let waitUntil: 'started' | 'ended' | null = null;
  for (const message of claimed) {
    const comesAlone = message.interruptions > 0;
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
  const interruptions = Math.max(...described.map((message) => message.interruptions));
  const lastAttempts =
    described.length > 0 ? { interruptions, canPass, passed: passed.length } : null;
  const hasLastAttempt = messages.some(({ isLast }) => isLast);
  return { messages, report: { waitUntil, hasLastAttempt, lastAttempts } };
}

function openSource(queue: Queue, pool: object) {
  const { backlog = 'spare', returning = [], atMs = 1_000, latencyMs = 2 } = queue;
  let front: Simulated[] = [];
  setTimeout(() => front.push(...returning.map((kind) => create(kind, true))), atMs);
  const succeed = async (all: readonly unknown[]) => all.map(() => true);
  return {
    queueName: 'jobs',
    receiveLimit: 1_000,
    canExchange: true,
    transactions: pool,
    async receive({ maxNumberOfMessages: limit, exchange }: Required<ReceiveRequest>) {
      const terms = { ...exchange };
      await sleep(latencyMs);
      const visible = front.concat(Array.from({ length: limit }, () => create(backlog, false)));
      const { messages, report } = claim(visible, limit, terms, backlog === 'spare');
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
    left: queues.flatMap(({ returning = [] }) => returning).length,
    /** How often a last attempt was running beside another message from a crash. */
    endangered: 0,
    /** The kinds that did not always run alone. */
    accompanied: new Set<Kind>(),
    /** For each queue, when its last returning message started. */
    lastStartsMs: queues.map(() => Number.POSITIVE_INFINITY),
  };
  const consumers = queues.map((queue, index) => {
    const startsMs = [0];
    let unstarted = queue.returning?.length ?? 0;
    async function handler(message: Simulated) {
      for (const other of running) {
        result.accompanied.add(other.kind).add(message.kind);
        result.endangered += Number(other.isLast && message.interruptions > 0);
        result.endangered += Number(message.isLast && other.interruptions > 0);
      }
      startsMs.push(nowMs());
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
      concurrency: 3,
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
