import type { Backoff, Message } from '../../client/index.ts';
import { Breaker } from './breaker.ts';
import { GatewayError, ThrottledError, UnavailableError } from './target.ts';

const throttledSeconds = 5;
/** An application may always respond with 429 to some message, which must then reach the dead-letter queue. */
const longestThrottlingMs = 900_000;
/** Without other traffic, a message that crashes the endpoint looks like an outage, and must not do so forever. */
const longestOutageMs = 300_000;
/** Another process may have met the outage first, and a second backoff would last far beyond a short one. */
const quietMs = 10_000;
/** Several processes may all fail on the same message before any of them pauses. */
const maxOutageAttempts = 3;
const maxRemembered = 100_000;

export interface FailedRequest {
  messages: readonly Pick<Message, 'messageId' | 'receiveCount' | 'firstReceivedAt'>[];
  isProbe: boolean;
}

/** A failure uses an attempt, and a postponement does not. */
export type Outcome = 'fail' | { postponeSeconds: number };

/** The jitter only adds time, so that the first three waits by default outlast an outage of five minutes. */
export function backoffFrom(firstSeconds: number): Backoff {
  return (count) => firstSeconds * Math.min(4 ** (count - 1), 60) * (1 + Math.random() / 4);
}

/** Decides the attempts and pauses of one queue, as in the table "Attempts and pauses" of docs/reference/cli.md. */
export class Rules {
  readonly breaker = new Breaker();
  /** When the latest successful request started, or else when delivery began. */
  #workedAtMs = performance.now();
  readonly #firstGatewayErrorsMs = new Map<string, number>();

  onSuccess(startedAtMs: number): void {
    this.#workedAtMs = Math.max(this.#workedAtMs, startedAtMs);
    this.breaker.countSuccess();
  }

  onFailure(error: unknown, request: FailedRequest): Outcome {
    const { messages, isProbe } = request;
    if (
      error instanceof ThrottledError &&
      (error.delaySeconds !== undefined || isRecent(request))
    ) {
      this.breaker.countNothing(isProbe);
      return { postponeSeconds: error.delaySeconds ?? throttledSeconds };
    }
    if (error instanceof UnavailableError) {
      this.breaker.countOutage(isProbe);
      return { postponeSeconds: error.delaySeconds };
    }
    if (error instanceof GatewayError) {
      return this.#onGatewayError(request);
    }
    // The retries of bad messages come in a row, but say nothing about the target.
    const firstAttempts = messages.filter(({ receiveCount }) => receiveCount === 1);
    this.breaker.countRejections(firstAttempts.length, isProbe);
    return 'fail';
  }

  #onGatewayError({ messages, isProbe }: FailedRequest): Outcome {
    const isRepeated = messages.some(({ messageId }) => this.#firstGatewayErrorsMs.has(messageId));
    const sinceMs = Math.min(...messages.map(({ messageId }) => this.#noteGatewayError(messageId)));
    // The target has worked for other messages since then, so this one is at fault.
    if (sinceMs < this.#workedAtMs) {
      this.breaker.countNothing(isProbe);
      return 'fail';
    }
    this.breaker.countOutage(isProbe);
    const nowMs = performance.now();
    const attempt = Math.max(...messages.map(({ receiveCount }) => receiveCount));
    const isQuietRetry = attempt > 1 && nowMs - this.#workedAtMs > quietMs;
    const isSpared = isProbe || isRepeated || isQuietRetry || attempt > maxOutageAttempts;
    return isSpared && nowMs - sinceMs < longestOutageMs ? { postponeSeconds: 1 } : 'fail';
  }

  /** Returns when the message had its first one. */
  #noteGatewayError(messageId: string): number {
    if (this.#firstGatewayErrorsMs.size >= maxRemembered) {
      this.#firstGatewayErrorsMs.clear();
    }
    const firstMs = this.#firstGatewayErrorsMs.get(messageId) ?? performance.now();
    this.#firstGatewayErrorsMs.set(messageId, firstMs);
    return firstMs;
  }
}

function isRecent({ messages }: FailedRequest): boolean {
  return messages.some(
    ({ firstReceivedAt }) => Date.now() - firstReceivedAt.getTime() < longestThrottlingMs,
  );
}
