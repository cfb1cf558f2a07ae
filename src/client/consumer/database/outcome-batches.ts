import { statements } from '../../requests/statements.ts';
import { sqlStateOf } from '../../shared/errors/database-error.ts';
import type { Executor } from '../../shared/executor.ts';

/** A statement that gets its turn sooner runs alone, because the line is keeping up. */
const minWaitMs = 100;
/** Bounds how many locks a batch takes. */
const maxBatchSize = 20;
/** A much longer batch would delay heartbeats, and count as hanging, which lifts the limit on connections. */
const targetDurationMs = 200;

/** For each statement that ends a delivery, one that runs it for every list of parameters in a JSON array. */
const batchStatements = new Map(
  [
    statements.failMessage,
    statements.failWithoutError,
    statements.deadLetterMessage,
    statements.releaseForConsumer,
  ].map((text) => [
    text.trim(),
    `select (${text.replace(/\$(\d+)/g, (_, number) => `(entry.parameters ->> ${number - 1})`)}) as result
from json_array_elements($1::text::json) with ordinality as entry (parameters, position)
order by entry.position`,
  ]),
);

type Response = Awaited<ReturnType<Executor['query']>>;

interface Entry {
  text: string;
  values: unknown[];
  signal: AbortSignal;
  /** Gets undefined if the statement's batch was rolled back. */
  resolve(response: Response | undefined): void;
  reject(error: unknown): void;
}

interface Turns {
  take(work: () => Promise<void>): Promise<void>;
  /** Returns an executor for use during a turn. Its lock timeout must be brief, because a batch locks in no fixed order. */
  executor(signal: AbortSignal): Executor;
}

/**
 * Lets a consumer's failures and releases share a statement while they wait for their turns. Far from the database,
 * hundreds of separate statements would hold up every receive and outlast a stop.
 */
export class OutcomeBatches {
  readonly #turns: Turns;
  readonly #waiting = new Set<Entry>();
  #batchSize = maxBatchSize / 2;

  constructor(turns: Turns) {
    this.#turns = turns;
  }

  /** @param single runs all other statements, and those of a batch that was rolled back */
  wrap(single: Executor, signal: AbortSignal): Executor {
    return {
      query: (text, values) => {
        const batchText = batchStatements.get(text);
        if (batchText === undefined) {
          return single.query(text, values);
        }
        return new Promise<Response | undefined>((resolve, reject) => {
          this.#enqueue({ text, values, signal, resolve, reject }, batchText);
        }).then((response) => response ?? single.query(text, values));
      },
    };
  }

  /** Every statement keeps its own place in the line, so that none waits for a batch to form. */
  #enqueue(entry: Entry, batchText: string): void {
    const sinceMs = performance.now();
    this.#waiting.add(entry);
    void this.#turns.take(async () => {
      if (!this.#waiting.delete(entry)) {
        return;
      }
      const isLate = !entry.signal.aborted && performance.now() - sinceMs >= minWaitMs;
      await this.#run(entry, isLate ? this.#takeWaiting(entry.text) : [], batchText);
    });
  }

  #takeWaiting(text: string): Entry[] {
    const taken = [...this.#waiting]
      .filter((entry) => entry.text === text && !entry.signal.aborted)
      .slice(0, this.#batchSize - 1);
    for (const entry of taken) {
      this.#waiting.delete(entry);
    }
    return taken;
  }

  /** Never rejects. */
  async #run(first: Entry, others: Entry[], batchText: string): Promise<void> {
    const entries = [first, ...others];
    const isBatch = others.length > 0;
    const startedAtMs = performance.now();
    try {
      // The newest has the latest deadline.
      const executor = this.#turns.executor((others.at(-1) ?? first).signal);
      const { rows } = await (isBatch
        ? executor.query(batchText, [JSON.stringify(entries.map(({ values }) => values))])
        : executor.query(first.text, first.values));
      const msPerEntry = (performance.now() - startedAtMs) / entries.length;
      this.#batchSize = Math.min(Math.ceil(targetDurationMs / msPerEntry), maxBatchSize);
      for (const [index, { resolve }] of entries.entries()) {
        resolve({ rows: rows.slice(index, index + 1) });
      }
    } catch (error) {
      for (const { resolve, reject } of entries) {
        if (isBatch && !mayHaveCommitted(error)) {
          resolve(undefined);
        } else {
          reject(error);
        }
      }
    }
  }
}

/** Only a lost connection leaves the result unknown. Codes such as EPIPE have the form of a SQLSTATE. */
function mayHaveCommitted(error: unknown): boolean {
  const sqlState = sqlStateOf(error);
  return sqlState === undefined || /^(08|57P|E)/.test(sqlState);
}
