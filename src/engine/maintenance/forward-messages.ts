import type { QueryResultRow } from 'pg';
import { isConnectionFailure } from '../../postgres/statements/sqlstate.ts';
import type { StatementRunner } from '../../postgres/statements/statement.ts';
import type { QueueId } from '../../postgres/stores/queue-store.ts';
import type { BackgroundService } from './maintenance.ts';

/** Messages of one transfer. It takes some tens of milliseconds, so that nobody waits long behind it. */
const messagesPerTransfer = 500;
/** For how long other servers leave a transfer to the one that has taken it. */
const takenForSeconds = 5;
/** The pause while there is more to transfer, which leaves time for traffic. */
const pauseWithMoreMs = 20;
/** The pause while a queue moves, since messages for its consumers come this way, or while one is busy. */
const movingPauseMs = 250;
const quietPauseMs = 1_000;

interface Transfer extends QueryResultRow {
  id: string | null;
  previous_id: string | null;
  account_id: string;
  queue_name: string;
  is_fifo: boolean;
  /** A JSON text, which only the other database reads. */
  messages: string;
  /** The route has changed since the transfer was addressed. */
  is_rerouted: boolean;
  source_time: string;
}

interface QueueToForward extends QueryResultRow {
  queue_id: QueueId;
  /** Where the queue lives. */
  database_name: string;
  is_due: boolean;
  /** Also of a detour. */
  is_moving: boolean;
}

export type FindQueuesToForward = () => Promise<QueueToForward[]>;

/** The services of a database run at the same moments while all are quiet. Then one query is for all of them. */
export function queuesToForward(source: StatementRunner): FindQueuesToForward {
  let running: Promise<QueueToForward[]> | undefined;
  return () => {
    running ??= source
      .run<QueueToForward>(
        'select queue_id, database_name, is_due, is_moving from trunkline._queues_to_forward()',
        [],
      )
      .finally(() => {
        running = undefined;
      });
    return running;
  };
}

export interface ForwardingOptions {
  source: StatementRunner;
  findQueues: FindQueuesToForward;
  /** By the names that queues have for the databases. */
  sourceName: string;
  target: StatementRunner;
  targetName: string;
  /** Called for a queue of the target that has got messages. */
  onMessages(queueId: QueueId): void;
}

/**
 * Transfers messages from the forwarding queues of one database to the queues where they live in another one. Several
 * servers share the work. It may end after any statement: each can be repeated.
 */
export function forwardMessagesService(options: ForwardingOptions): BackgroundService {
  const { source, findQueues, sourceName, target, targetName } = options;
  /** The last transfer of each queue that this server has taken, and what became of it. */
  const taken = new Map<QueueId, { id: string; outcome?: string | undefined }>();

  async function deliver(transfer: Transfer): Promise<string | undefined> {
    if (transfer.is_rerouted) {
      const [settled] = await target.run<{ is_stored: boolean }>(
        'select trunkline._withdraw_transfer($1) as is_stored',
        [transfer.id],
      );
      return settled?.is_stored ? 'stored' : 'withdrawn';
    }
    const [row] = await target.run<{ queue_id: QueueId | null; outcome: string }>(
      'select queue_id, outcome from trunkline._store_transfer($1, $2, $3, $4, $5, $6, $7, null, $8)',
      [
        transfer.id,
        transfer.previous_id,
        transfer.account_id,
        transfer.queue_name,
        transfer.is_fifo,
        transfer.messages,
        sourceName,
        transfer.source_time,
      ],
    );
    if (row?.outcome === 'stored' && row.queue_id !== null) {
      options.onMessages(row.queue_id);
    }
    return row?.outcome;
  }

  /** Does the next transfer of a queue, if there is one. */
  async function forward(queueId: QueueId): Promise<void> {
    const last = taken.get(queueId);
    const [transfer] = await source.run<Transfer>(
      `select id, previous_id, account_id, queue_name, is_fifo, messages, is_rerouted,
        to_json(source_time) as source_time
      from trunkline._next_transfer($1, $2, $3, $4, make_interval(secs => $5), null, $6, $7)`,
      [
        queueId,
        last?.id,
        last?.outcome === 'stored',
        messagesPerTransfer,
        takenForSeconds,
        targetName,
        last?.outcome === 'withdrawn',
      ],
    );
    taken.delete(queueId);
    if (transfer === undefined || transfer.id === null) {
      return;
    }
    taken.set(queueId, { id: transfer.id });
    taken.set(queueId, { id: transfer.id, outcome: await deliver(transfer) });
  }

  return {
    name: `forward messages to ${targetName}`,
    async runOnce() {
      const rows = (await findQueues()).filter((row) => row.database_name === targetName);
      const due = rows.filter((row) => row.is_due).map((row) => row.queue_id);
      const failures: unknown[] = [];
      for (const queueId of new Set([...taken.keys(), ...due])) {
        try {
          await forward(queueId);
        } catch (error) {
          if (isConnectionFailure(error)) {
            throw error;
          }
          // The other queues go on.
          taken.delete(queueId);
          failures.push(error);
        }
      }
      if (failures.length > 0) {
        throw failures[0];
      }
      if (
        [...taken.values()].some(({ outcome }) => outcome === 'stored' || outcome === 'withdrawn')
      ) {
        return pauseWithMoreMs;
      }
      return taken.size > 0 || rows.some((row) => row.is_moving) ? movingPauseMs : quietPauseMs;
    },
  };
}
