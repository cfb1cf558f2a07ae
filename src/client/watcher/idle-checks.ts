import { callForRows } from '../call.ts';
import type { Executor } from '../executor.ts';
import { requireAvailable, withDeadline } from './commit-feed.ts';
import { rootContext } from './commit-watcher.ts';

const statement = 'select name from trunkline._find_idle_queues($1::text::json) as name';
const retryMs = 30_000;

/** Checks the queues of many waiting polls with one statement, and wakes those that should receive again. */
export class IdleChecks {
  readonly #executor: Executor;
  readonly #intervalMs: number;
  readonly #polls = new Set<{ queueName: string; wake: () => void }>();
  #isRunning = false;
  #isAvailable = false;
  #retryAtMs = 0;

  constructor(executor: Executor, intervalMs: number) {
    this.#executor = executor;
    this.#intervalMs = intervalMs;
  }

  /** Returns a function that removes the poll, or undefined after a recent failure: it must then poll by itself. */
  add(queueName: string, wake: () => void): (() => void) | undefined {
    if (performance.now() < this.#retryAtMs) {
      return undefined;
    }
    const poll = { queueName, wake };
    this.#polls.add(poll);
    if (!this.#isRunning) {
      void rootContext.runInAsyncScope(() => this.#run());
    }
    return () => this.#polls.delete(poll);
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    while (this.#polls.size > 0) {
      await new Promise((resolve) => setTimeout(resolve, this.#intervalMs).unref());
      const polls = [...this.#polls];
      const idle = new Set(await this.#findIdle(new Set(polls.map((poll) => poll.queueName))));
      for (const { queueName, wake } of polls) {
        if (!idle.has(queueName)) {
          wake();
        }
      }
    }
    this.#isRunning = false;
  }

  /** On failure no queue counts as idle, so the polls' own receives report the outage. */
  async #findIdle(queueNames: Set<string>): Promise<string[]> {
    if (queueNames.size === 0) {
      return [];
    }
    try {
      if (!this.#isAvailable) {
        await requireAvailable(this.#executor);
        this.#isAvailable = true;
        // By now the last poll may have ended, and the pool with it.
        if (this.#polls.size === 0) {
          return [];
        }
      }
      const rows = await withDeadline(
        callForRows<{ name: string }>(this.#executor, statement, [JSON.stringify([...queueNames])]),
      );
      return rows.map(({ name }) => name);
    } catch {
      this.#retryAtMs = performance.now() + retryMs;
      return [];
    }
  }
}
