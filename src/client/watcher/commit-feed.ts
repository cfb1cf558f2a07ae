import { callForRows } from '../call.ts';
import type { Executor } from '../executor.ts';
import type { Client, Pool } from '../pools.ts';
import { StatementNames } from '../statement-names.ts';
import { endsWithin, TimeoutError } from '../waits.ts';

export interface ChangedQueue {
  id: string;
  /** Null for a queue outside the session's account. */
  name: string | null;
}

export interface Commits {
  cursor: string | null;
  queues: ChangedQueue[];
  /** The minimum pause before the next read. */
  pauseMs: number;
  /** Whether the read would have reported a commit within milliseconds. */
  isPrompt?: boolean;
}

/** Reads which queues have changed since a cursor. */
export interface CommitFeed {
  read(cursor: string | null, ignoredIds: readonly string[], mayBlock: boolean): Promise<Commits>;
  /** Interrupts a read in progress. The next one reconnects. */
  disconnect?(): void;
}

const responseTimeoutMs = 5_000;

/** Blocks in PostgreSQL, too briefly for a slow-query log. The pause lets a woken poll's receive go first. */
const waiting = {
  text: `call trunkline._wait_for_commits($1, $2, '100 milliseconds', null)`,
  pauseMs: 2,
  isPrompt: true,
};

/** Returns immediately, for quiet queues and for connections that others need too. */
const polling = {
  text: `
select unseen::text, queues::text
from trunkline._find_commits($1::text::int8multirange, $2::text::bigint[])`,
  pauseMs: 60,
  isPrompt: false,
};

/** Asking first keeps errors out of the application's transactions and PostgreSQL's log. */
const availabilityStatement = `
select proname::text
from pg_catalog.pg_proc
where proname = '_find_commits' and has_function_privilege(oid, 'execute')`;

/** A pooler gives its clients made-up process ids. Behind one, this changes no setting and returns no row. */
const directSessionStatement = `
select
  set_config('default_transaction_isolation', 'read committed', false),
  set_config('statement_timeout', '${responseTimeoutMs}', false)
where pg_backend_pid()::text = $1`;

/** Bypasses the application's type parsers. */
const asText = { getTypeParser: () => String };

export async function withDeadline<Result>(work: Promise<Result>): Promise<Result> {
  if (!(await endsWithin(work, responseTimeoutMs, { ref: false }))) {
    throw new TimeoutError(responseTimeoutMs);
  }
  return await work;
}

export async function requireAvailable(executor: Executor): Promise<void> {
  if ((await withDeadline(callForRows(executor, availabilityStatement, []))).length === 0) {
    throw new Error('The function trunkline._find_commits is missing or not granted to this role.');
  }
}

async function readCommits(
  executor: Executor,
  { text, ...pace }: typeof polling,
  cursor: string | null,
  ignoredIds: readonly string[],
): Promise<Commits> {
  const values = [cursor, `{${ignoredIds}}`];
  const [row] = await withDeadline(
    callForRows<{ unseen: string; queues: string | null }>(executor, text, values),
  );
  return { cursor: row?.unseen ?? null, queues: JSON.parse(row?.queues ?? '[]'), ...pace };
}

/** For the pool of an ORM, which may have no connection to spare. */
export class SharedFeed implements CommitFeed {
  readonly #executor: Executor;
  #isAvailable = false;

  constructor(executor: Executor) {
    this.#executor = executor;
  }

  async read(cursor: string | null, ignoredIds: readonly string[]): Promise<Commits> {
    if (!this.#isAvailable) {
      await requireAvailable(this.#executor);
      this.#isAvailable = true;
      // One statement per read: by now the last poll may have ended, and the pool with it.
      return { cursor, queues: [], pauseMs: 0 };
    }
    return await readCommits(this.#executor, polling, cursor, ignoredIds);
  }
}

/** Uses a connection of its own. It only blocks on a direct one, since a pooler's server connections are shared. */
export class DedicatedFeed implements CommitFeed {
  readonly #openPool: () => Pool;
  readonly #names = new StatementNames();
  readonly #isDirect = new WeakMap<Client, boolean>();
  #pool: Pool | undefined;
  #reading: Client | undefined;

  constructor(openPool: () => Pool) {
    this.#openPool = openPool;
  }

  async read(
    cursor: string | null,
    ignoredIds: readonly string[],
    mayBlock: boolean,
  ): Promise<Commits> {
    // A broken connection fails its query or is replaced, but an unhandled 'error' event would crash the process.
    this.#pool ??= this.#openPool()
      .on('error', () => {})
      .on('connect', (client: Client) => client.on('error', () => {}));
    const pool = this.#pool;
    const client = await pool.connect();
    this.#reading = client;
    try {
      if (pool.ending) {
        throw new Error('The watcher was disconnected.');
      }
      // Waiting polls keep the process alive; a read that outlasts them must not.
      client.unref?.();
      const executor: Executor = {
        query: (text, values) =>
          this.#names.run(text, (named) => client.query({ text, values, types: asText, ...named })),
      };
      const isDirect = this.#isDirect.get(client) ?? (await this.#setUp(client));
      const mode = isDirect && mayBlock ? waiting : polling;
      const commits = await readCommits(executor, mode, cursor, ignoredIds);
      client.release();
      return commits;
    } catch (error) {
      client.release(true);
      throw error;
    } finally {
      this.#reading = undefined;
    }
  }

  disconnect(): void {
    this.#reading?.end().catch(() => {});
    this.#pool?.end().catch(() => {});
    // This runs once per client of an ending pool, and every end() would add a listener to the connection.
    this.#reading = undefined;
    this.#pool = undefined;
  }

  async #setUp(client: Client): Promise<boolean> {
    await requireAvailable(client);
    const { rows } = await withDeadline(
      client.query(directSessionStatement, [String(client.processID)]),
    );
    this.#isDirect.set(client, rows.length > 0);
    return rows.length > 0;
  }
}
