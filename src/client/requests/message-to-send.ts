import { TrunklineError } from '../../core/errors/error.ts';
import { toStoredAttributes } from '../../core/messages/message-attributes.ts';
import { hasOnlyXmlCharacters } from '../../sqs/text.ts';
import type { MessageToSend, SentMessage } from './requests.ts';
import { toDelay } from './send-at.ts';

/** Neither a valid body nor JSON contains it. */
const separator = '\u0001';

export type SendParameters = (string | null)[];

/**
 * Returns the parameters of the send statement that follow the queue name. Bodies and attributes are joined by a
 * separator, because escaping them and parsing them again would cost more than storing them.
 */
export function toSendParameters(messages: readonly MessageToSend[]): SendParameters {
  messages.forEach(requireTransportable);
  const attributes = messages.map(({ messageAttributes }) =>
    messageAttributes ? JSON.stringify(toStoredAttributes(messageAttributes)) : '',
  );
  const jsonList = (pick: (message: MessageToSend) => unknown): string | null => {
    const values = messages.map(pick);
    return values.some((value) => value !== undefined) ? JSON.stringify(values) : null;
  };
  return [
    messages.map(({ messageBody }) => messageBody).join(separator),
    jsonList(toDelay),
    attributes.join(separator) || null,
    jsonList((message) => message.messageGroupId),
    jsonList((message) => message.messageDeduplicationId),
    jsonList((message) => message.traceHeader),
  ];
}

/** Combines the parameters of single messages into those of a batch. */
export function mergeSendParameters(singles: readonly SendParameters[]): SendParameters {
  const joined = (index: number): string => singles.map((single) => single[index]).join(separator);
  const jsonList = (index: number): string | null =>
    singles.some((single) => single[index])
      ? `[${singles.map((single) => single[index]?.slice(1, -1) ?? 'null').join()}]`
      : null;
  return [joined(0), jsonList(1), joined(2) || null, jsonList(3), jsonList(4), jsonList(5)];
}

/** Rejects a text with U+0000 or half a surrogate pair, which cannot be given to PostgreSQL. It checks all else. */
function requireTransportable({ messageBody, messageAttributes }: MessageToSend): void {
  if (!hasOnlyXmlCharacters(messageBody)) {
    throw new TrunklineError(
      'InvalidMessageContents',
      'Invalid binary character was found in the message body, the set of allowed characters is #x9 | #xA | #xD | #x20 to #xD7FF | #xE000 to #xFFFD | #x10000 to #x10FFFF.',
    );
  }
  for (const [name, { stringValue }] of Object.entries(messageAttributes ?? {})) {
    if (stringValue !== undefined && !hasOnlyXmlCharacters(stringValue)) {
      throw new TrunklineError(
        'InvalidParameterValue',
        `The value of message attribute '${name}' has characters that are not allowed.`,
      );
    }
  }
}

/** A row of `trunkline.send_message_batch` in JSON. */
export interface SentRow {
  message_id: string;
  sequence_number: string | null;
}

export function toSentMessage(row: SentRow): SentMessage {
  return {
    messageId: row.message_id,
    sequenceNumber: row.sequence_number ?? undefined,
  };
}
