import { connect } from 'node:net';
import { sqlStateOf } from '../../../database-error.ts';
import type { Executor } from '../../../executor.ts';
import { Checkout } from '../../../executors/pg.ts';
import { type Client, overflowFor, type Pool } from '../../../pools.ts';
import { StatementNames } from '../../../statement-names.ts';
import { abortable, endsWithin } from '../../../waits.ts';
import { NotStartedError } from '../../errors.ts';
import type { Semaphore } from '../../semaphore.ts';
import type { TransactionOptions } from '../../source.ts';
import { maxWaitMs } from '../../waiting.ts';
import { isLockTimeout } from '../lock-waits.ts';
import {
  type CheckoutOptions,
  type Connections,
  permitsFor,
  permitsOf,
  type TransactionWork,
} from './connections.ts';

/** How long a statement waits for a full pool before it also tries the overflow connection. */
const overflowAfterMs = 100;
const loginTimeoutMs = 30_000;
const cancelRequestCode = 80_877_102;
const cancelTimeoutMs = 2_000;

/** A `pg` Pool, which reveals its size and lets us close a connection that hangs. */
export class PgConnections implements Connections {
  readonly isSingle = false;
  readonly permits: Semaphore;
  readonly #pool: Pool;
  readonly #names = new StatementNames();
  #overflow: Pool | undefined;
  #extraWaitMs = 0;

  constructor(pool: Pool) {
    this.#pool = pool;
    limitLogins(pool);
    this.permits = permitsOf(pool);
    this.permits.growTo(permitsFor(pool.options.max));
  }

  async waitForPermit(_wanted: number, signal: AbortSignal): Promise<void> {
    await this.permits.changed(signal);
  }

  executor(signal: AbortSignal, { queuesUntil, onStart }: CheckoutOptions): Executor {
    return {
      query: (text, values) =>
        this.#names.run(text, async (named) => {
          signal.throwIfAborted();
          const client = await (queuesUntil
            ? this.#connectUntil(queuesUntil)
            : this.#connectPromptly());
          onStart?.();
          return await this.#use(client, signal, (checkout) =>
            checkout.client.query({ text, values, ...named }).catch((error: unknown) => {
              // Like `pool.query`, this closes the connection after a failure, unless that was expected.
              checkout.mustClose = !isLockTimeout(error) && !sqlStateOf(error)?.startsWith('TQ');
              throw error;
            }),
          );
        }),
    };
  }

  async transaction(
    work: TransactionWork,
    { signal, mayGiveBack }: TransactionOptions,
  ): Promise<void> {
    let isCommitting = false;
    let commit = 'commit';
    const run = (checkout: Checkout<Client>): Promise<void> =>
      checkout.transaction(
        async (client, executor) => {
          await work(client, executor, (statement) => {
            commit = `${statement}; commit`;
          });
          signal.throwIfAborted();
          isCommitting = true;
        },
        () => commit,
      );
    const client = await (mayGiveBack ? this.#connectOrGiveUp() : this.#pool.connect());
    await this.#use(client, signal, run, () => !isCommitting);
  }

  /**
   * Runs work and releases the client. When the signal aborts, closes the connection without waiting for the work.
   *
   * @param mayCancel whether the running statement is certain not to commit
   */
  async #use<Result>(
    client: Client,
    signal: AbortSignal,
    work: (checkout: Checkout<Client>) => Promise<Result>,
    mayCancel: () => boolean = () => false,
  ): Promise<Result> {
    if (signal.aborted) {
      client.release();
      throw signal.reason;
    }
    const checkout = new Checkout(client);
    try {
      return await abortable(work(checkout), signal);
    } catch (error) {
      checkout.mustClose ||= signal.aborted;
      // With a custom stream, the client's host and port are not the server's.
      if (signal.aborted && mayCancel() && this.#pool.options.stream === undefined) {
        cancelStatement(client);
      }
      throw checkout.error ?? error;
    } finally {
      checkout.release();
    }
  }

  async #connectUntil(signal: AbortSignal): Promise<Client> {
    const pooled = this.#pool.connect();
    try {
      return await abortable(pooled, signal);
    } catch (error) {
      releaseLater(pooled);
      throw error;
    }
  }

  /** A permit is no connection if the application's own work fills the pool. */
  async #connectOrGiveUp(): Promise<Client> {
    const pool = this.#pool;
    const isFull = pool.totalCount - pool.idleCount + pool.waitingCount >= pool.options.max;
    const extraWaitMs = this.#extraWaitMs;
    const pooled = pool.connect();
    if (!isFull || (await endsWithin(pooled, maxWaitMs))) {
      this.#extraWaitMs = 0;
    } else if (!(await endsWithin(pooled, extraWaitMs))) {
      // If every wait is that long, giving up each time would handle nothing.
      this.#extraWaitMs = Math.max(this.#extraWaitMs, 2 * extraWaitMs + maxWaitMs);
      releaseLater(pooled);
      throw new NotStartedError();
    }
    return await pooled;
  }

  /** Handlers can occupy the whole pool, and a heartbeat that queued behind them would lose their messages. */
  async #connectPromptly(): Promise<Client> {
    const pool = this.#pool;
    const pooled = pool.connect();
    if ((await endsWithin(pooled, overflowAfterMs)) || pool.totalCount < pool.options.max) {
      return await pooled;
    }
    this.#overflow ??= overflowFor(pool);
    const attempts = [pooled, this.#overflow.connect()];
    const first = await Promise.any(attempts).catch(() => pooled);
    for (const attempt of attempts) {
      attempt.then((client) => client === first || client.release()).catch(() => {});
    }
    return first;
  }
}

function releaseLater(pooled: Promise<Client>): void {
  pooled.then((client) => client.release()).catch(() => {});
}

/**
 * By default `pg` waits forever for a login, so attempts that hang during an outage would fill the pool for good.
 * The timeout goes on the clients: on the pool it would also fail application queries that wait for a free connection.
 */
function limitLogins(pool: Pool): void {
  if (pool.Client === undefined || pool.options.connectionTimeoutMillis !== undefined) {
    return;
  }
  pool.Client = class extends pool.Client {
    constructor(options: object) {
      // Unlike a spread, this keeps the password, which is not enumerable.
      const copy = Object.defineProperties({}, Object.getOwnPropertyDescriptors(options));
      super(Object.assign(copy, { connectionTimeoutMillis: loginTimeoutMs }));
    }
  };
}

/**
 * Sends a CancelRequest, on a best-effort basis. A busy backend does not notice that its socket has closed, and would
 * keep its locks.
 */
function cancelStatement({ host, port, processID, secretKey }: Client): void {
  if (typeof processID !== 'number' || typeof secretKey !== 'number') {
    return;
  }
  const request = Buffer.alloc(16);
  for (const [index, field] of [
    request.length,
    cancelRequestCode,
    processID,
    secretKey,
  ].entries()) {
    request.writeInt32BE(field, index * 4);
  }
  const socket = host.startsWith('/') ? connect(`${host}/.s.PGSQL.${port}`) : connect(port, host);
  socket.on('error', () => {});
  socket.setTimeout(cancelTimeoutMs, () => socket.destroy());
  socket.resume().write(request);
}
