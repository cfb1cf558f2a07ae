import { callForRows } from '../call.ts';
import type { Executor } from '../executor.ts';
import type { Client, Pool } from '../pools/pg-pool.ts';
import { StatementNames } from '../statement-names.ts';
import { endsWithin, TimeoutError } from '../timers.ts';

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
  /** Whether this was the first read on its connection. */
  isNewSession?: boolean;
  /** Present if the bell rings for later commits. */
  bell?: {
    /** Whether the bell also rang for the commits since the previous read. */
    wasHeard: boolean;
    /** Whether a transaction has written a count delta that no read has seen yet. */
    hasUnseen: boolean;
  };
}

/** Gets the ID of a queue that has changed, or an empty string if only a read can tell what has happened. */
export type OnRing = (queueId: string) => void;

/** Reads which queues have changed since a cursor. */
export interface CommitFeed {
  /** With `onRing`, a feed that can listen does so until the next read, and does not block. */
  read(
    cursor: string | null,
    ignoredIds: readonly string[],
    mayBlock: boolean,
    onRing?: OnRing,
  ): Promise<Commits>;
  /** Closes the connection after any read in progress, and never rejects. The next read reconnects. */
  disconnect?(): Promise<void>;
}

const responseTimeoutMs = 5_000;
/** A shutdown waits this long for the last read. */
const disconnectTimeoutMs = 1_000;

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

/** An operator turns the bell off by disabling its trigger. */
const isBellOn = `exists (
  select from pg_catalog.pg_trigger
  where tgrelid = to_regclass('trunkline.count_deltas') and tgname = 'ring_bell' and tgenabled = 'O'
)`;

/** Returns immediately too, but the bell reports what follows. `pending` is null if the bell is off. */
const listening = {
  text: `
select
  unseen::text,
  queues::text,
  case when ${isBellOn} then (trunkline._has_unseen_deltas(unseen) is true)::text end as pending
from trunkline._find_commits($1::text::int8multirange, $2::text::bigint[])`,
  pauseMs: 0,
  isPrompt: true,
};

/** Senders ring only while a watcher shares this lock. */
const asleepLock = `hashtext('trunkline'), hashtext('watchers asleep')`;
const listen = `listen trunkline; select pg_advisory_lock_shared(${asleepLock})`;
const unlisten = `unlisten trunkline; select pg_advisory_unlock_shared(${asleepLock})`;

/**
 * A pooler gives its clients made-up process ids. Behind one, this changes no setting and returns no row. The idle
 * timeout ends the session of a process that is stuck, so the pool must close an unused connection sooner.
 */
const directSessionStatement = `
select
  set_config('default_transaction_isolation', 'read committed', false),
  set_config('statement_timeout', '${responseTimeoutMs}', false),
  set_config('idle_session_timeout', '1min', false),
  (current_setting('max_prepared_transactions') = '0' and not pg_is_in_recovery() and ${isBellOn})::text as rings
where pg_backend_pid()::text = $1`;

/** Bypasses the application's type parsers. */
const asText = { getTypeParser: () => String };

export async function withDeadline<Result>(work: Promise<Result>): Promise<Result> {
  if (!(await endsWithin(work, responseTimeoutMs, { ref: false }))) {
    throw new TimeoutError(responseTimeoutMs);
  }
  return await work;
}

async function readCommits(
  executor: Executor,
  { text, ...pace }: typeof polling,
  cursor: string | null,
  ignoredIds: readonly string[],
): Promise<Commits & { hasUnseen: boolean; isBellOff: boolean }> {
  const values = [cursor, `{${ignoredIds}}`];
  const [row] = await withDeadline(
    callForRows<{ unseen: string; queues: string | null; pending?: string | null }>(
      executor,
      text,
      values,
    ),
  );
  const queues = JSON.parse(row?.queues ?? '[]');
  const bell = { hasUnseen: row?.pending === 'true', isBellOff: row?.pending === null };
  return { cursor: row?.unseen ?? null, queues, ...bell, ...pace };
}

/** For the pool of an ORM, which may have no connection to spare. */
export class SharedFeed implements CommitFeed {
  readonly #executor: Executor;

  constructor(executor: Executor) {
    this.#executor = executor;
  }

  async read(cursor: string | null, ignoredIds: readonly string[]): Promise<Commits> {
    return await readCommits(this.#executor, polling, cursor, ignoredIds);
  }
}

interface Session {
  isDirect: boolean;
  canListen: boolean;
  /** Present while the session listens. */
  onRing?: OnRing | undefined;
}

/** Uses a connection of its own. It only listens or blocks on a direct one, since a pooler's are shared. */
export class DedicatedFeed implements CommitFeed {
  readonly #openPool: () => Pool;
  readonly #names = new StatementNames();
  readonly #sessions = new WeakMap<Client, Session>();
  #pool: Pool | undefined;

  constructor(openPool: () => Pool) {
    this.#openPool = openPool;
  }

  async read(
    cursor: string | null,
    ignoredIds: readonly string[],
    mayBlock: boolean,
    onRing?: OnRing,
  ): Promise<Commits> {
    // A broken connection fails its query or is replaced, but an unhandled 'error' event would crash the process.
    this.#pool ??= this.#openPool()
      .on('error', () => {})
      .on('connect', (client: Client) => client.on('error', () => {}));
    const pool = this.#pool;
    const client = await pool.connect();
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
      const isNewSession = !this.#sessions.has(client);
      const session = this.#sessions.get(client) ?? (await this.#setUp(client));
      const wasHeard = session.onRing !== undefined;
      session.onRing = session.canListen ? onRing : undefined;
      const listens = session.onRing !== undefined;
      if (listens !== wasHeard) {
        await withDeadline(client.query(listens ? listen : unlisten));
      }
      const mode = listens ? listening : session.isDirect && mayBlock ? waiting : polling;
      const { hasUnseen, isBellOff, ...commits } = await readCommits(
        executor,
        mode,
        cursor,
        ignoredIds,
      );
      session.canListen &&= !isBellOff;
      client.release();
      commits.isNewSession = isNewSession;
      return listens && !isBellOff ? { ...commits, bell: { wasHeard, hasUnseen } } : commits;
    } catch (error) {
      client.release(true);
      throw error;
    }
  }

  async disconnect(): Promise<void> {
    const ended = this.#pool?.end().catch(() => {});
    this.#pool = undefined;
    if (ended !== undefined) {
      // PostgreSQL logs an error if its client leaves during a statement, so this timer keeps the process alive.
      await endsWithin(ended, disconnectTimeoutMs);
    }
  }

  async #setUp(client: Client): Promise<Session> {
    const { rows } = await withDeadline(
      client.query(directSessionStatement, [String(client.processID)]),
    );
    const session: Session = {
      isDirect: rows.length > 0,
      canListen: rows[0]?.rings === 'true',
    };
    this.#sessions.set(client, session);
    client.on('notification', ({ channel, payload }: { channel: string; payload: string }) => {
      if (channel === 'trunkline') {
        session.onRing?.(payload);
      }
    });
    // A watcher must not sleep on a closed connection.
    client.on('end', () => session.onRing?.(''));
    return session;
  }
}
