import { randomUUID } from 'node:crypto';
import type { StatementRunner } from '../../postgres/statements/statement.ts';
import { textArray } from '../../postgres/statements/text-array.ts';
import type { QueueId } from '../../postgres/stores/queue-store.ts';
import type { MessageToSend } from '../../sqs/message-input.ts';
import type {
  MessageStatements,
  ReceiveRequest,
  ReceiveStatementResult,
  SendOutcome,
  VisibilityChange,
} from './message-statements.ts';
import {
  arrayOf,
  atHome,
  attributesText,
  changeVisibilityWith,
  deleteWith,
  type QueueFinders,
  type ReceivedRow,
  readReceivedRows,
  receivedColumns,
} from './statement-values.ts';

/** The SQL functions on messages of standard queues. */
export class StandardStatements implements MessageStatements {
  readonly #statements: StatementRunner;
  readonly #inFlightLimit: number;
  readonly #finders: QueueFinders;

  constructor(statements: StatementRunner, inFlightLimit: number, finders: QueueFinders = atHome) {
    this.#statements = statements;
    this.#inFlightLimit = inFlightLimit;
    this.#finders = finders;
  }

  async send(queueId: QueueId, messages: readonly MessageToSend[]): Promise<SendOutcome[]> {
    const messageIds = messages.map(() => randomUUID());
    const [row] = await this.#statements.run<{ exceeded_limits: (number | null)[] | null }>(
      `select trunkline._send_standard_messages(trunkline._require_queue($1), $2, $3, $4, $5, $6, $7, $8, $9)
        as exceeded_limits`,
      [
        queueId,
        messageIds,
        textArray(messages.map((message) => message.body)),
        messages.map((message) => message.sizeBytes),
        arrayOf(messages, (message) => message.delaySeconds, -1),
        arrayOf(messages, attributesText, ''),
        arrayOf(messages, (message) => message.traceHeader, ''),
        arrayOf(messages, (message) => message.groupId, ''),
        messages.map((message) => message.senderId),
      ],
    );
    return messageIds.map((messageId, index) => {
      const exceededLimit = row?.exceeded_limits?.[index] ?? null;
      return exceededLimit === null
        ? { outcome: 'sent', messageId, sequenceNumber: undefined }
        : { outcome: 'too_long', maximumMessageSizeBytes: exceededLimit };
    });
  }

  /** Receives for all requesters together, and shares the messages out: the first requesters get all they asked for. */
  async receive(
    queueId: QueueId,
    requests: readonly ReceiveRequest[],
  ): Promise<ReceiveStatementResult> {
    const rows = await this.#statements.run<ReceivedRow>(
      `select ${receivedColumns}
      from trunkline._receive_messages(trunkline._require_home_queue($1), $2, $3, $4)
      order by sequence_number`,
      [
        queueId,
        requests.reduce((total, { limit }) => total + limit, 0),
        requests[0]?.visibilityTimeoutSeconds,
        this.#inFlightLimit,
      ],
    );
    const { messages, isUnfinished, deadLetterQueueId } = readReceivedRows(rows);
    return {
      results: requests.map(({ limit }) => ({
        messages: messages.splice(0, limit),
        isUnfinished,
      })),
      deadLetterQueueId,
    };
  }

  delete(queueId: QueueId, receiptHandles: readonly string[]) {
    return deleteWith<'deleted' | 'missing' | 'invalid' | 'busy'>(
      this.#statements,
      '_delete_messages',
      this.#finders,
      queueId,
      receiptHandles,
    );
  }

  changeVisibility(queueId: QueueId, changes: readonly VisibilityChange[]) {
    return changeVisibilityWith<'changed' | 'missing' | 'too_long' | 'invalid' | 'busy'>(
      this.#statements,
      '_change_visibility',
      this.#finders,
      queueId,
      changes,
    );
  }
}
