import { Batcher } from '../contention/batcher.ts';
import { contention } from '../contention/contention.ts';
import { retryWhileBusy } from '../contention/retries.ts';
import type { StatementRunner } from '../statements/statement.ts';
import { type Actor, actingFor } from './actor.ts';
import { type NamedQueue, onQueue } from './named-queue.ts';

interface QueueChange {
  text: string;
  values: unknown[];
  actor: Actor | undefined;
  arrivedAtMs: number;
}

/** Enough for receives that are moving messages to the queue to end, so that it can be purged or deleted. */
const lockWaitMs = 100;

type ChangeOutcome = { result: unknown } | 'busy';

/**
 * Calls the SQL functions that change a queue or its move tasks, each in a transaction of its own. Changes of one queue
 * run one after the other. A transaction that changes a queue has the queue's row locked until it ends, and an
 * application may keep one open for minutes.
 */
export class QueueChanges {
  readonly #statements: StatementRunner;
  readonly #busyError: () => Error;
  readonly #changes = new Batcher<string, QueueChange, ChangeOutcome>({
    identify: (queue) => queue,
    run: (_queue, changes) =>
      retryWhileBusy<QueueChange, ChangeOutcome>(changes, {
        lock: contention.queue,
        run: (some) => Promise.all(some.map((change) => this.#run(change))),
        busy: 'busy',
        arrivedAtMs: (change) => change.arrivedAtMs,
      }),
    weigh: () => 1,
    statementCapacity: 1,
    statementsPerKey: () => 1,
  });

  constructor(statements: StatementRunner, busyError = contention.queue.error) {
    this.#busyError = busyError;
    this.#statements = statements;
  }

  /**
   * Returns what the function returned.
   *
   * @param queue a text that tells the queue from others
   * @param call the call of a function in the schema `trunkline`
   * @throws {SqsError} ServiceUnavailable when another transaction keeps the queue locked
   */
  async run(queue: string, call: string, values: unknown[], actor?: Actor): Promise<unknown> {
    return await this.#submit(queue, [toText(call), values], actor);
  }

  /** Does the same with the queue's ID as $1, followed by `values`. */
  async runOn(queue: NamedQueue, call: string, values: unknown[], actor?: Actor): Promise<unknown> {
    return await this.#submit(queue.id, onQueue(queue, toText(call), values), actor);
  }

  async #submit(
    queue: string,
    [text, values]: [string, unknown[]],
    actor: Actor | undefined,
  ): Promise<unknown> {
    const change = { text, values, actor, arrivedAtMs: performance.now() };
    const [outcome] = await this.#changes.submit(queue, [change]);
    if (outcome === undefined || outcome === 'busy') {
      throw this.#busyError();
    }
    return outcome.result;
  }

  async #run({ text, values, actor }: QueueChange): Promise<ChangeOutcome> {
    const [row] = await this.#statements.run<{ result: unknown }>(
      ...actingFor(actor, text, values),
    );
    return { result: row?.result };
  }
}

function toText(call: string): string {
  return `select trunkline.${call} as result from trunkline._limit_lock_waits(${lockWaitMs})`;
}
