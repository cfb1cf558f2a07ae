import { call } from '../../call.ts';
import { databaseOf, toConnection } from '../../database.ts';
import { sqlStateOf, toTrunklineError } from '../../database-error.ts';
import type { Executor } from '../../executor.ts';
import type { Message } from '../../message.ts';
import { isOverridden } from '../../overrides.ts';
import { defaultsToReadCommitted } from '../../read-committed.ts';
import { statements } from '../../statements.ts';
import type { Trunkline } from '../../trunkline.ts';
import { abortable } from '../../waits.ts';
import type { TransactionOptions } from '../source.ts';
import { yieldingToCancels, yieldSetting } from './lock-waits.ts';
import type { Connections } from './pools/connections.ts';

/** Queue names and receipt handles consist of such characters. */
const needsNoEscaping = /^[\w.+/-]+$/;

/** SQLSTATE active_sql_transaction, which SET TRANSACTION raises after the transaction's first query. */
const tooLateToSetLevel = '25001';
const serializationFailure = '40001';

export type Work = (transaction: unknown) => Promise<void>;
type Client = Pick<Trunkline, 'deleteMessage' | 'deleteMessageBatch'>;

/** The transactions of transactional handlers. Each deletes its messages, and has to get along with their heartbeats. */
export class DeletingTransactions {
  readonly #trunkline: Client;
  readonly #connections: Connections;
  readonly #locked = new Set<Message>();
  readonly #extendedAtMs = new WeakMap<Message, number>();
  #canDeleteFirst = true;

  constructor(trunkline: Client, connections: Connections) {
    this.#trunkline = trunkline;
    this.#connections = connections;
  }

  /** Whether an open transaction has deleted the message. Its lock hides the message, which then needs no heartbeat. */
  isLocked(message: Message): boolean {
    return this.#locked.has(message);
  }

  /** @param endedAtMs Infinity while the heartbeat is running, since it may commit after any snapshot */
  noteHeartbeat(changes: readonly { message: Message }[], endedAtMs: number): void {
    for (const { message } of changes) {
      this.#extendedAtMs.set(message, endedAtMs);
    }
  }

  async run(
    queueName: string,
    messages: readonly Message[],
    work: Work,
    options: TransactionOptions,
  ): Promise<void> {
    // Above read committed, a heartbeat after the transaction's snapshot would make its delete fail with 40001.
    const needsLock =
      this.#connections.isSingle || !defaultsToReadCommitted(databaseOf(this.#trunkline));
    const isDeletedFirst = needsLock && this.#canDeleteFirst;
    try {
      await this.#transact(queueName, messages, work, options, { isDeletedFirst });
    } catch (error) {
      if (error instanceof HeartbeatConflict) {
        return await this.#transact(queueName, messages, work, options, {
          isDeletedFirst: true,
          level: error.level,
        });
      }
      if (isDeletedFirst && sqlStateOf(error) === tooLateToSetLevel) {
        this.#canDeleteFirst = false;
        return await this.run(queueName, messages, work, options);
      }
      throw error;
    }
  }

  async #transact(
    queueName: string,
    messages: readonly Message[],
    work: Work,
    options: TransactionOptions,
    { isDeletedFirst, level }: { isDeletedFirst: boolean; level?: string },
  ): Promise<void> {
    const { signal } = options;
    const trunkline = this.#trunkline;
    const receiptHandles = messages.map(({ receiptHandle }) => receiptHandle);
    const [handle, another] = receiptHandles;
    const only = another === undefined ? handle : undefined;
    const mayBypass = !isOverridden(trunkline.deleteMessage, trunkline.deleteMessageBatch);
    let isDeleting = false;
    const deleteIn = async (transaction: Executor): Promise<void> => {
      // An override may run statements of its own, which cannot be wrapped.
      if (!mayBypass) {
        await transaction.query(`set local ${yieldSetting} = on`, []);
      }
      const executor = mayBypass ? yieldingToCancels(transaction) : transaction;
      isDeleting = true;
      await (only === undefined
        ? trunkline.deleteMessageBatch({ queueName, receiptHandles }, executor)
        : trunkline.deleteMessage({ queueName, receiptHandle: only }, executor));
      isDeleting = false;
    };
    try {
      const committed = this.#connections.transaction(
        async (transaction, executor, withCommit) => {
          const beganAtMs = performance.now();
          if (level !== undefined) {
            await executor.query(`set transaction isolation level ${level}`, []);
          }
          if (isDeletedFirst) {
            signal.throwIfAborted();
            // Before the delete, so that no heartbeat starts that would wait for its lock.
            for (const message of messages) {
              this.#locked.add(message);
            }
            await deleteIn(executor);
          }
          await work(transaction);
          if (isDeletedFirst) {
            return;
          }
          if (messages.some((message) => (this.#extendedAtMs.get(message) ?? 0) > beganAtMs)) {
            await requireReadCommitted(executor);
          }
          if (withCommit && only && mayBypass && needsNoEscaping.test(queueName + only)) {
            withCommit(
              `set local ${yieldSetting} = on; select trunkline.delete_message('${queueName}', '${only}')`,
            );
          } else {
            await deleteIn(executor);
          }
        },
        options,
        toConnection(databaseOf(this.#trunkline)),
      );
      await abortable(committed, signal);
    } catch (error) {
      // The delete that went with the commit fails with the driver's own error.
      isDeleting ||= String(Object(error).where).includes('_delete_from_queue');
      if (isDeleting && sqlStateOf(error) === serializationFailure) {
        options.onConflict?.();
      }
      throw Object(error).severity === undefined ? error : toTrunklineError(error);
    } finally {
      for (const message of messages) {
        this.#locked.delete(message);
      }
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
