import { setTimeout as sleep } from 'node:timers/promises';
import { call } from './plain-requests.ts';

/** When a call was under way that failed. */
export interface Failure {
  startMs: number;
  endMs: number;
}

export interface Answer {
  status: number;
  output: Record<string, unknown>;
}

/** Longer than a server takes for any answer. */
const responseTimeoutMs = 30_000;
const retryPauseMs = 50;

/** Calls about a queue to any of some servers, which may go away. */
export class RepeatableCalls {
  /** Those that were answered with 503. */
  readonly refusals: Failure[] = [];
  readonly unanswered: Failure[] = [];
  readonly #queueName: string;
  readonly #urls: () => readonly string[];

  constructor(queueName: string, urls: () => readonly string[]) {
    this.#queueName = queueName;
    this.#urls = urls;
  }

  /** Returns undefined when nobody can say whether the call took effect. */
  async try(action: string, input: object): Promise<Answer | undefined> {
    const urls = this.#urls();
    const url = urls[Math.floor(Math.random() * urls.length)] ?? '';
    const QueueUrl = `${url}/000000000000/${this.#queueName}`;
    const startMs = performance.now();
    const signal = AbortSignal.timeout(responseTimeoutMs);
    const answer = await call(url, action, { QueueUrl, ...input }, signal).catch(() => undefined);
    if (answer === undefined || answer.status === 503) {
      const failures = answer === undefined ? this.unanswered : this.refusals;
      failures.push({ startMs, endMs: performance.now() });
      await sleep(retryPauseMs);
      return undefined;
    }
    if (answer.status >= 500) {
      this.requireDone(action, answer);
    }
    return answer;
  }

  /** @throws for an answer that nothing explains */
  requireDone(action: string, { status, output }: Answer): void {
    if (status !== 200) {
      const text = JSON.stringify(output);
      throw new Error(`${action} on ${this.#queueName} was answered ${status}: ${text}`);
    }
  }
}
