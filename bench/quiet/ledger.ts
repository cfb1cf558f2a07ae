import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from 'pg';
import type { Ask } from './processes.ts';

const stallLimitMs = 60_000;

/** Knows when each job ran, and fails unless it ran exactly once. The sender numbers its jobs from one. */
export class Ledger {
  readonly #workers: readonly Ask[];
  readonly #client: Client;
  readonly #unfinished: string;
  readonly #ranAtMs = new Map<number, number>();
  #sent = 0;

  constructor(workers: readonly Ask[], client: Client, unfinished: string) {
    this.#workers = workers;
    this.#client = client;
    this.#unfinished = unfinished;
  }

  ranAtMs(id: number): number {
    return this.#ranAtMs.get(id) ?? Number.NaN;
  }

  /** Waits until so many more jobs have run, and the database has all acknowledgements. */
  async settle(count: number): Promise<void> {
    this.#sent += count;
    let deadlineMs = performance.now() + stallLimitMs;
    while (this.#ranAtMs.size < this.#sent || (await this.#hasUnfinished())) {
      await sleep(10);
      if ((await this.#collect()) > 0) {
        deadlineMs = performance.now() + stallLimitMs;
      } else if (performance.now() > deadlineMs) {
        throw new Error(`Jobs remain unfinished. Of ${this.#sent}, ${this.#ranAtMs.size} ran.`);
      }
    }
    await this.#collect();
  }

  async #hasUnfinished(): Promise<boolean> {
    return (await this.#client.query(`${this.#unfinished} limit 1`)).rowCount === 1;
  }

  async #collect(): Promise<number> {
    const runs = (await Promise.all(this.#workers.map((ask) => ask('takeRuns')))).flat();
    for (const [id, atMs] of runs) {
      if (this.#ranAtMs.has(id) || !(id >= 1 && id <= this.#sent)) {
        throw new Error(`Job ${id} ran more often than it was sent.`);
      }
      this.#ranAtMs.set(id, atMs);
    }
    return runs.length;
  }
}
