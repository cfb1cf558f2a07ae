import { inspect } from 'node:util';
import { backgroundOf } from '../background.ts';
import { call, onlyResult } from '../call.ts';
import { type DatabaseLike, databaseOf, type TransactionOf, toConnection } from '../database.ts';
import { toTrunklineError } from '../database-error.ts';
import { findDelay } from '../delays.ts';
import { ReceiptHandleExpiredError, TrunklineError } from '../error.ts';
import { autocommit, type Executor } from '../executor.ts';
import type { Message } from '../message.ts';
import { isPgPool, perPool, pooledBy, poolOf } from '../pools.ts';
import { defaultsToReadCommitted, readCommitted } from '../read-committed.ts';
import { statements } from '../statements.ts';
import type { Trunkline } from '../trunkline.ts';
import { abortable } from '../waits.ts';
import { AdapterConnections } from './adapter-connections.ts';
import type { Connections } from './connections.ts';
import { highestLimitSeconds } from './delivery.ts';
import { Exchanges } from './exchanges.ts';
import { isLockTimeout, withShortLockWaits } from './lock-waits.ts';
import { PgConnections } from './pg-connections.ts';
import type {
  CallOptions,
  FailureOutcome,
  FailureRequest,
  MaintenanceRequest,
  ReceiveRequest,
  TransactionalSource,
  TransactionPermits,
  VisibilityRequest,
} from './source.ts';
import { unlessUnavailable } from './unavailable.ts';

const explanations = {
  replication: 'Commits are waiting for a synchronous standby.',
  receive: 'Receives are slow or waiting for a lock.',
};

/** Queue names and receipt handles consist of such characters. */
const needsNoEscaping = /^[\w.+/-]+$/;

/** An ORM has to open its own transactions, even on a `pg` Pool that other consumers use directly. */
function connectionsOf(database: DatabaseLike): Connections {
  return perPool(database, isPgPool(database) ? PgConnections : AdapterConnections, () => {
    const connections = isPgPool(database)
      ? new PgConnections(database)
      : new AdapterConnections(toConnection(database), backgroundOf(database));
    return Object.assign(connections, pooledBy(poolOf(database)));
  });
}

/** A queue in the database, without a server in between. */
export class DatabaseSource<Database extends DatabaseLike>
  implements TransactionalSource<TransactionOf<Database>>
{
  readonly receiveLimit = 1_000;
  readonly visibilityLimit: number = highestLimitSeconds;
  readonly queueName: string;
  readonly canExchange: boolean = true;
  readonly transactions: TransactionPermits;
  readonly #trunkline: Trunkline<Database>;
  readonly #connections: Connections;
  /** Messages that an open transaction has deleted. Its lock hides them, so they need no heartbeat. */
  readonly #locked = new Set<Message>();
  /** Messages that have had a heartbeat since their transaction began. */
  readonly #extended = new WeakSet<Message>();
  readonly #exchanges: Exchanges;
  #canDeleteFirst = true;

  constructor(trunkline: Trunkline<Database>, queueName: string) {
    this.#trunkline = trunkline;
    this.queueName = queueName;
    this.#connections = connectionsOf(databaseOf(trunkline));
    this.transactions = this.#connections;
    this.#exchanges = new Exchanges(trunkline, queueName);
  }

  async receive(request: ReceiveRequest, options?: CallOptions): Promise<Message[]> {
    const { exchange, stopping } = request;
    // A finished message that someone has locked must not hold up receives, so its delete is left to a call of its own.
    const hasDeletes = Boolean(exchange?.finished.length);
    const executor = this.#executor(options, () => !hasDeletes && !stopping?.aborted);
    try {
      return await (exchange === undefined
        ? this.#trunkline.receiveMessages({ queueName: this.queueName, ...request }, executor)
        : this.#exchanges.receive(request, exchange, executor));
    } catch (error) {
      if ((hasDeletes || stopping?.aborted) && isLockTimeout(error)) {
        return [];
      }
      throw error;
    }
  }

  async delete(messages: readonly Message[], options?: CallOptions): Promise<boolean[]> {
    return await this.#trunkline.deleteMessageBatchOrIgnore(
      {
        queueName: this.queueName,
        receiptHandles: messages.map(({ receiptHandle }) => receiptHandle),
      },
      this.#executor(options),
    );
  }

  async deadLetter(
    { receiptHandle }: Message,
    reason: string,
    options?: CallOptions,
  ): Promise<boolean> {
    try {
      const request = { queueName: this.queueName, receiptHandle, reason };
      await this.#trunkline.deadLetterMessage(request, this.#executor(options));
      return true;
    } catch (error) {
      if (error instanceof ReceiptHandleExpiredError) {
        return false;
      }
      throw error;
    }
  }

  async fail(
    { message: { receiptHandle }, failure, retryInSeconds }: FailureRequest,
    options?: CallOptions,
  ): Promise<FailureOutcome | undefined> {
    const { queueName } = this;
    const executor = this.#executor(options);
    return await unlessUnavailable(
      failure === undefined
        ? call<FailureOutcome>(executor, statements.failWithoutError, [
            queueName,
            receiptHandle,
            retryInSeconds,
          ]).then(onlyResult)
        : this.#trunkline.failMessage(
            { queueName, receiptHandle, retryInSeconds, ...failure },
            executor,
          ),
    );
  }

  async release(
    messages: readonly Message[],
    delaySeconds: number,
    options?: CallOptions,
  ): Promise<number | undefined> {
    const receiptHandles = messages.map(({ receiptHandle }) => receiptHandle);
    const request = { queueName: this.queueName, receiptHandles, delaySeconds };
    return await unlessUnavailable(
      this.#trunkline.releaseMessageBatch(request, this.#executor(options)),
    );
  }

  async recordError(
    { receiptHandle }: Message,
    error: unknown,
    options?: CallOptions,
  ): Promise<boolean> {
    try {
      const request = { queueName: this.queueName, receiptHandle, error };
      return await this.#trunkline.recordMessageError(request, this.#executor(options));
    } catch (failure) {
      if (isGone(failure)) {
        return false;
      }
      throw failure;
    }
  }

  /**
   * Changes all in one statement. If one of them is gone, changes each alone, because a statement changes all or none.
   */
  async changeVisibility(
    changes: readonly VisibilityRequest[],
    options?: CallOptions,
  ): Promise<boolean[]> {
    for (const { message } of changes) {
      this.#extended.add(message);
    }
    if (await this.#tryChange(changes, options)) {
      return changes.map(() => true);
    }
    if (changes.length === 1) {
      return [false];
    }
    const outcomes: boolean[] = [];
    for (const change of changes) {
      outcomes.push(await this.#tryChange([change], options));
    }
    return outcomes;
  }

  deleteWith(
    message: Message,
    work: (transaction: TransactionOf<Database>) => Promise<void>,
    options?: CallOptions,
  ): Promise<void> {
    return this.deleteAllWith([message], work, options);
  }

  async deleteAllWith(
    messages: readonly Message[],
    work: (transaction: TransactionOf<Database>) => Promise<void>,
    { signal }: CallOptions = new AbortController(),
  ): Promise<void> {
    // Above read committed, a heartbeat after the transaction's snapshot would make its delete fail with 40001.
    const needsLock =
      this.#connections.isSingle || !defaultsToReadCommitted(databaseOf(this.#trunkline));
    const isDeletedFirst = needsLock && this.#canDeleteFirst;
    try {
      await this.#transact(messages, work, signal, { isDeletedFirst });
    } catch (error) {
      if (error instanceof HeartbeatConflict) {
        return await this.#transact(messages, work, signal, {
          isDeletedFirst: true,
          level: error.level,
        });
      }
      // SET TRANSACTION must precede every query. Each ORM wraps the error differently, but all quote the command.
      if (isDeletedFirst && inspect(error, { depth: 5 }).includes('SET TRANSACTION')) {
        this.#canDeleteFirst = false;
        return await this.deleteAllWith(messages, work, { signal });
      }
      throw error;
    }
  }

  async maintain(request: MaintenanceRequest, options?: CallOptions): Promise<void> {
    await this.#trunkline.runMaintenance({ ...request, onlyIfDue: true }, this.#executor(options));
  }

  async explainDelay(ageMs: number, options?: CallOptions): Promise<string | undefined> {
    const delay = await findDelay(this.#connection(options), ageMs);
    return delay && explanations[delay];
  }

  async settle(): Promise<void> {
    await backgroundOf(databaseOf(this.#trunkline)).settle();
  }

  async #transact(
    messages: readonly Message[],
    work: (transaction: TransactionOf<Database>) => Promise<void>,
    signal: AbortSignal,
    { isDeletedFirst, level }: { isDeletedFirst: boolean; level?: string },
  ): Promise<void> {
    const { queueName } = this;
    const receiptHandles = messages.map(({ receiptHandle }) => receiptHandle);
    try {
      const committed = this.#connections.transaction(
        async (transaction, executor, withCommit) => {
          for (const message of messages) {
            this.#extended.delete(message);
          }
          if (level !== undefined) {
            await executor.query(`set transaction isolation level ${level}`, []);
          }
          if (isDeletedFirst) {
            signal.throwIfAborted();
            // Before the delete, so that no heartbeat starts that would wait for its lock.
            for (const message of messages) {
              this.#locked.add(message);
            }
            await this.#trunkline.deleteMessageBatch({ queueName, receiptHandles }, executor);
          }
          // The type follows from the argument of Trunkline's constructor.
          await work(transaction as TransactionOf<Database>);
          if (isDeletedFirst) {
            return;
          }
          if (messages.some((message) => this.#extended.has(message))) {
            await requireReadCommitted(executor);
          }
          const [handle, another] = receiptHandles;
          if (withCommit && handle && !another && needsNoEscaping.test(queueName + handle)) {
            withCommit(`select trunkline.delete_message('${queueName}', '${handle}')`);
          } else {
            await this.#trunkline.deleteMessageBatch({ queueName, receiptHandles }, executor);
          }
        },
        signal,
        toConnection(databaseOf(this.#trunkline)),
      );
      await abortable(committed, signal);
    } catch (error) {
      // The delete that went with the commit fails with the driver's own error.
      throw Object(error).severity === undefined ? error : toTrunklineError(error);
    } finally {
      for (const message of messages) {
        this.#locked.delete(message);
      }
    }
  }

  #connection(options: CallOptions | undefined): Executor {
    return (
      (options && this.#connections.executor(options.signal)) ??
      toConnection(databaseOf(this.#trunkline))
    );
  }

  #executor(options: CallOptions | undefined, mayWait = (): boolean => true): Executor {
    const isWanted = (): boolean => !options?.signal.aborted && mayWait();
    const executor = readCommitted(this.#connection(options), databaseOf(this.#trunkline));
    return autocommit(options ? withShortLockWaits(executor, isWanted) : executor);
  }

  async #tryChange(changes: readonly VisibilityRequest[], options?: CallOptions): Promise<boolean> {
    try {
      await this.#trunkline.changeMessageVisibilityBatch(
        {
          queueName: this.queueName,
          entries: changes
            .filter(
              ({ message, visibilityTimeout }) =>
                visibilityTimeout === 0 || !this.#locked.has(message),
            )
            .map(({ message, visibilityTimeout }) => ({
              receiptHandle: message.receiptHandle,
              visibilityTimeout,
            })),
        },
        this.#executor(options),
      );
      return true;
    } catch (error) {
      if (isGone(error)) {
        return false;
      }
      throw error;
    }
  }
}

/** A handler chose a level whose snapshot may predate a heartbeat, so it has to run again with the message locked. */
class HeartbeatConflict extends Error {
  readonly level: string;

  constructor(level: string) {
    super(`A heartbeat changed the message during a ${level} transaction.`);
    this.level = level;
  }
}

async function requireReadCommitted(executor: Executor): Promise<void> {
  const [level] = await call<string>(executor, statements.isolationLevel, []);
  if (level === 'repeatable read' || level === 'serializable') {
    throw new HeartbeatConflict(level);
  }
}

/** The message was deleted or expired, another receive has it, its queue was purged, or it cannot stay hidden so long. */
function isGone(error: unknown): boolean {
  return (
    error instanceof TrunklineError &&
    /^(ReceiptHandleExpired|ReceiptHandleIsInvalid|InvalidParameterValue)$/.test(error.code)
  );
}
