import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'vitest';
import { type EmbeddedPostgres, startEmbeddedPostgres } from '../../src/server/embedded/index.ts';
import { query, readPostmasterPid } from '../server/embedded/test-postgres.ts';

export interface Outage {
  startMs: number;
  endMs: number;
}

/** Does something while a server or a database is away, and notes when that was. */
export async function during(outages: Outage[], work: () => Promise<void>): Promise<void> {
  const outage = { startMs: performance.now(), endMs: Number.POSITIVE_INFINITY };
  outages.push(outage);
  await work();
  outage.endMs = performance.now();
}

const patience = { timeout: 60_000 };

/** A PostgreSQL of its own, which can go away. It keeps its data and its URL. */
export class StoppablePostgres {
  /** The name of the database for servers. */
  readonly name: string;
  readonly outages: Outage[] = [];
  url = '';
  #directory = '';
  #postgres: EmbeddedPostgres | undefined;

  constructor(name: string) {
    this.name = name;
  }

  async start(): Promise<void> {
    this.#directory ||= await mkdtemp(join(tmpdir(), 'trunkline-test-'));
    this.#postgres = await startEmbeddedPostgres({
      dataDirectory: this.#directory,
      log: () => {},
      // What a process has written outlives it without a sync.
      settings: { fsync: 'off' },
    });
    this.url = this.#postgres.connectionString;
  }

  /** Is stopped until the work is done. */
  async without(work: () => Promise<void>): Promise<void> {
    await during(this.outages, async () => {
      await this.#postgres?.stop();
      await work();
      await this.start();
    });
  }

  /** Ends at once. It is started again by itself, and recovers its data. */
  async kill(): Promise<void> {
    await during(this.outages, async () => {
      const path = this.#postgres?.path ?? '';
      const killed = await readPostmasterPid(path);
      process.kill(killed, 'SIGKILL');
      await expect
        .poll(() => readPostmasterPid(path).catch(() => killed), patience)
        .not.toBe(killed);
      await expect.poll(() => query(this.url, 'select 1').catch(String), patience).toEqual([[1]]);
    });
  }

  async remove(): Promise<void> {
    await this.#postgres?.stop();
    await rm(this.#directory, { recursive: true, force: true });
  }
}
