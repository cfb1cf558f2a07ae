import { onlyResult } from '../../core/call.ts';
import { asChange, asSend } from '../../core/rollback-guard.ts';
import type {
  KeyedMessageRequest,
  SendKeyedMessageRequest,
  SentKeyedMessage,
} from '../requests/keys/requests.ts';
import {
  isJobKey,
  keptFieldsOf,
  keyStatements,
  toKeyedSendParameters,
  toKeyParameters,
} from '../requests/keys/statements.ts';
import type { MessageToSend, SentMessage } from '../requests/requests.ts';
import { requireUsableSendAt, rethrowWithSendAt } from '../requests/send-at.ts';
import type { Tracing } from '../requests/tracing.ts';
import {
  type Named,
  type QueueTarget,
  type ToQueue,
  withPlainMessages,
} from '../typed/outgoing.ts';
import { noteSend } from '../watcher/own-sends.ts';
import { checkRequest, readRequest } from './check-request.ts';
import { QueueAdministration } from './queue-administration.ts';

/** The library's methods for keyed messages. */
export abstract class KeyedMessages<Transaction> extends QueueAdministration<Transaction> {
  readonly #tracing: Tracing | undefined;

  constructor(tracing: Tracing | undefined) {
    super();
    this.#tracing = tracing;
  }

  /**
   * Sends a message to a standard queue, unless one with this key has not been received yet. Then `onConflict` keeps
   * or replaces that one. Under contention, a second message can follow it. Either way, a handler runs after the commit.
   */
  async sendKeyedMessage<Queue extends QueueTarget = string>(
    request: ToQueue<SendKeyedMessageRequest, Queue>,
    transaction?: Transaction,
  ): Promise<SentKeyedMessage> {
    checkRequest('sendKeyedMessage', request, transaction);
    return await withPlainMessages(
      request.queueName,
      'messageBody',
      [request],
      (queueName, requests: SendKeyedMessageRequest[]) =>
        this.#send({ ...onlyResult(requests), queueName }, transaction),
    );
  }

  async #send(
    { queueName, messageKey, onConflict, maxDelaySeconds, ...message }: SendKeyedMessageRequest,
    transaction: Transaction | undefined,
  ): Promise<SentKeyedMessage> {
    requireUsableSendAt(queueName, message);
    const key = { queueName, messageKey, onConflict, maxDelaySeconds };
    const keptFields = isJobKey in message ? keptFieldsOf(message) : undefined;
    const results: SentKeyedMessage[] = [];
    const send = async ([outgoing = message]: readonly MessageToSend[]): Promise<SentMessage[]> => {
      const values = toKeyedSendParameters(key, outgoing, keptFields);
      const usual = outgoing.sendAt ? keyStatements.sendAt : keyStatements.send;
      const statement = keptFields ? keyStatements.sendJob : usual;
      const sent = this.callForValue<SentKeyedMessage>(statement, asSend(values), transaction);
      results.push(await sent.catch((error: unknown) => rethrowWithSendAt(error, [outgoing])));
      noteSend(this, queueName, [message], transaction);
      return results.map(({ messageId }) => ({ messageId, sequenceNumber: undefined }));
    };
    await (this.#tracing?.send(queueName, [message], send) ?? send([message]));
    return onlyResult(results);
  }

  /** Removes the messages with this key that have not been received yet. Returns whether there were any. */
  async cancelKeyedMessage(
    request: Named<KeyedMessageRequest>,
    transaction?: Transaction,
  ): Promise<boolean> {
    const { queueName, messageKey } = readRequest('cancelKeyedMessage', request, transaction);
    const values = toKeyParameters({ queueName, messageKey });
    return await this.callForValue(keyStatements.cancel, asChange(values), transaction);
  }
}
