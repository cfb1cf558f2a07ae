import type { FastifyBaseLogger } from 'fastify';
import type { Pool } from 'pg';
import { LimitedLog, reasonOf } from '../../client/consumer/log.ts';
import type { Semaphore } from '../../client/consumer/semaphore.ts';
import {
  type CallOptions,
  Consumer,
  DatabaseSource,
  DeadLetterError,
  type Message,
  type ReceiveRequest,
  RetryLaterError,
} from '../../client/index.ts';
import { pause } from '../../client/waits.ts';
import { Breaker } from './breaker.ts';
import type { SourceQueue } from './find-queue.ts';
import { type Delivery, OutageError, postponed, type Target, ThrottledError } from './target.ts';

/** What the queues of a process share. */
export interface Shared {
  target: Target;
  concurrency: number;
  timeoutSeconds: number;
  /** Has `concurrency` permits, because that limit protects the target. */
  requests: Semaphore;
  stopping: AbortSignal;
  log: FastifyBaseLogger;
}

/** How long a stop waits for the database after the last request has timed out. */
const lastDeleteMs = 2_000;
/** A request that is still running can end a pause at any time. */
const checkEveryMs = 100;
/** Without it, a backlog would be posted at full speed to an endpoint that refuses everything. */
const restAfterThrottlingMs = 100;
/** Each process fails three times before it pauses, and all of them may fail on the same message. */
const maxOutageAttempts = 3;

/** Leaves messages in the queue during a pause, where a crash costs them nothing. */
class PausingSource extends DatabaseSource<Pool> {
  readonly breaker = new Breaker();

  override async receive(request: ReceiveRequest, options?: CallOptions): Promise<Message[]> {
    if (this.breaker.isPaused) {
      await pause(checkEveryMs, request.signal);
      return [];
    }
    const maxNumberOfMessages = this.breaker.isOpen ? 1 : request.maxNumberOfMessages;
    return await super.receive({ ...request, maxNumberOfMessages }, options);
  }
}

/** Delivers the messages of one queue until the process stops. Its failures pause no other queue. */
export async function consumeQueue(queue: SourceQueue, shared: Shared): Promise<void> {
  const { target, concurrency, timeoutSeconds, requests, stopping } = shared;
  const log = shared.log.child({ queue: queue.name });
  const source = new PausingSource(queue.trunkline, queue.name);
  const { breaker } = source;
  const timedOut = new Error(`The request timed out after ${timeoutSeconds} s (--timeout).`);
  const warn = (line: string): void => log.warn(line);
  const failures = new LimitedLog(() => 'failed or postponed messages', warn);
  const errors = new LimitedLog(() => 'errors', warn);

  /** Returns the error that gives the messages of a failed request their outcome. */
  function onFailure(error: unknown, message: Message, isProbe: boolean): unknown {
    const { isBad = false, isRecent = false } =
      error instanceof RetryLaterError ? {} : breaker.judge(message.messageId);
    const isOutage = error instanceof OutageError;
    const isSpared =
      isOutage && isRecent && !isBad && (isProbe || message.receiveCount > maxOutageAttempts);
    const outcome = isSpared ? postponed(error.message) : error;
    if (outcome instanceof RetryLaterError) {
      failures.write(() => `Message ${message.messageId} was postponed: ${outcome.message}`);
    }
    const isAboutMessage = isBad || error instanceof ThrottledError;
    if (breaker.fail({ isProbe, isAboutMessage, isOutage })) {
      log.warn(`Delivery is paused until a probe succeeds: ${reasonOf(error, message)}`);
    }
    return outcome;
  }

  async function handle(
    [first, ...rest]: readonly Message[],
    { signal, fail }: Pick<Delivery, 'signal' | 'fail'>,
  ): Promise<void> {
    // These messages were received before the pause or the stop, or were lost while they waited for a permit.
    if (first === undefined || breaker.isPaused || stopping.aborted || signal.aborted) {
      throw new RetryLaterError(0);
    }
    const isProbe = breaker.isOpen;
    if (isProbe) {
      breaker.startProbe();
    }
    const startedAtMs = performance.now();
    const onResponse = () => breaker.succeed(startedAtMs) && log.info('Delivery has resumed.');
    const deadline = new AbortController();
    const timer = setTimeout(() => deadline.abort(timedOut), timeoutSeconds * 1_000);
    signal.addEventListener('abort', () => deadline.abort(signal.reason));
    try {
      await target.deliver({ queue, messages: [first, ...rest], signal: deadline.signal, fail });
      onResponse();
    } catch (error) {
      if (error instanceof DeadLetterError) {
        onResponse();
      } else if (!signal.aborted) {
        throw onFailure(error, rest.find(({ receiveCount }) => receiveCount > 1) ?? first, isProbe);
      }
      throw error;
    } finally {
      clearTimeout(timer);
    }
  }

  const handleInTurn: typeof handle = async (messages, context) => {
    await requests.acquire();
    try {
      await handle(messages, context).finally(() => requests.release());
    } catch (error) {
      if (error instanceof ThrottledError) {
        await pause(restAfterThrottlingMs, stopping);
      }
      throw error;
    }
  };

  // A request that a stop cut short would go on at the target, beside its own retry.
  const settings = { source, concurrency, stopTimeoutMs: timeoutSeconds * 1_000 + lastDeleteMs };
  const consumer = new Consumer(
    target.isBatched
      ? { ...settings, batchHandler: handleInTurn }
      : { ...settings, handler: (one, { signal }) => handleInTurn([one], { signal, fail() {} }) },
  );
  consumer
    .on('failed', (message, error) => {
      const { messageId, receiveCount } = message;
      // This includes the failures within a batch.
      breaker.judge(messageId);
      failures.write(
        () => `Message ${messageId} failed on receive ${receiveCount}: ${reasonOf(error, message)}`,
      );
    })
    .on('deadLettered', (message, error) => {
      log.warn(`Message ${message.messageId} was dead-lettered: ${reasonOf(error, message)}`);
    })
    .on('stale', ({ messageId }) => {
      errors.write(() => `Message ${messageId} is no longer held, and may be delivered again.`);
    })
    .on('error', (error, { during }) => {
      errors.write(() => `The database failed a call (${during}): ${reasonOf(error)}`);
    });
  stopping.addEventListener('abort', () => void consumer.stop());
  log.info(`Delivering messages to ${target.name}.`);
  await consumer.run();
  failures.flush();
  errors.flush();
}
