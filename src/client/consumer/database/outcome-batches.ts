import { sqlStateOf } from '../../../core/errors/database-error.ts';
import type { Executor } from '../../../core/executor.ts';
import { statements } from '../../requests/statements.ts';
import { briefLockTimeoutMs } from './lock-waits.ts';

/** A statement that gets its turn sooner runs alone, because the line is keeping up. */
const minWaitMs = 100;
/** Bounds how many locks a batch takes. */
const maxBatchSize = 20;
/** How long a batch goes on starting calls, and waits for a lock. Others wait only 100 ms for the rows that it holds. */
const budgetMs = 40;

/** Each runs a statement for every list of parameters in a JSON array, and returns null for those it had no time for. */
const batchStatements = new Map(
  [statements.failMessage, statements.failWithoutError, statements.releaseForConsumer].map(
    (text) => [
      text.trim(),
      `select case when entry.position = 1 or clock_timestamp() < statement_timestamp() + interval '${budgetMs} ms'
then (${text.replace(/\$(\d+)/g, (_, number) => `(entry.parameters ->> ${number - 1})`)}) end as result
from json_array_elements($1::text::json) with ordinality as entry (parameters, position)
order by entry.position`,
    ],
  ),
);

type Response = Awaited<ReturnType<Executor['query']>>;

interface Entry {
  text: string;
  batchText: string;
  values: unknown[];
  signal: AbortSignal;
  /** Gets undefined if the statement's batch was rolled back. */
  resolve(response: Response | undefined): void;
  reject(error: unknown): void;
}

interface Turns {
  take(work: () => Promise<void>): Promise<void>;
  /** Returns an executor for use during a turn. */
  executor(signal: AbortSignal, lockTimeoutMs: number): Executor;
}

/**
 * Lets a consumer's failures and releases share a statement while they wait for their turns. Far from the database,
 * hundreds of separate statements would hold up every receive and outlast a stop.
 */
export class OutcomeBatches {
  readonly #turns: Turns;
  #waiting: Entry[] = [];
  #requestedTurns = 0;
  #batchSize = maxBatchSize;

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
          this.#waiting.push({ text, batchText, values, signal, resolve, reject });
          this.#requestTurns();
        }).then((response) => response ?? single.query(text, values));
      },
    };
  }

  /** There is a place in the line for every statement, so that none waits for a batch to form. */
  #requestTurns(): void {
    const sinceMs = performance.now();
    while (this.#requestedTurns < this.#waiting.length) {
      this.#requestedTurns += 1;
      void this.#turns.take(() => {
        this.#requestedTurns -= 1;
        return this.#runOldest(performance.now() - sinceMs >= minWaitMs);
      });
    }
  }

  /** Never rejects. */
  async #runOldest(isLate: boolean): Promise<void> {
    const first = this.#waiting.shift();
    if (first === undefined) {
      return;
    }
    const { text, values, signal, resolve, reject } = first;
    const others = isLate && !signal.aborted ? this.#takeWaiting(text) : [];
    await (others.length > 0
      ? this.#runBatch(first, others)
      : this.#turns.executor(signal, briefLockTimeoutMs).query(text, values).then(resolve, reject));
  }

  #takeWaiting(text: string): Entry[] {
    const taken = this.#waiting
      .filter((entry) => entry.text === text && !entry.signal.aborted)
      .slice(0, this.#batchSize - 1);
    this.#waiting = this.#waiting.filter((entry) => !taken.includes(entry));
    return taken;
  }

  async #runBatch(first: Entry, others: Entry[]): Promise<void> {
    const entries = [first, ...others];
    try {
      // The newest has the latest deadline.
      const { rows } = await this.#turns
        .executor((others.at(-1) ?? first).signal, budgetMs)
        .query(first.batchText, [JSON.stringify(entries.map(({ values }) => values))]);
      const skipped: Entry[] = [];
      for (const [index, entry] of entries.entries()) {
        if (rows[index]?.result === null) {
          skipped.push(entry);
        } else {
          entry.resolve({ rows: rows.slice(index, index + 1) });
        }
      }
      // Calls that a batch only carries along could have run on another connection.
      this.#batchSize = Math.min(
        2 * (skipped.length > 0 ? entries.length - skipped.length : this.#batchSize),
        maxBatchSize,
      );
      this.#waiting.unshift(...skipped);
      this.#requestTurns();
    } catch (error) {
      for (const { resolve, reject } of entries) {
        if (mayHaveCommitted(error)) {
          reject(error);
        } else {
          resolve(undefined);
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
