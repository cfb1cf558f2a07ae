import Type, { type Static, type TSchema } from 'typebox';
import Schema from 'typebox/schema';
import type { MessageToSend } from '../../client/requests/requests.ts';
import { InputError } from '../../config/input/input-error.ts';
import type { JsonDocument } from '../../config/input/json.ts';
import {
  fromStoredAttributes,
  type MessageAttributeValues,
  type StoredAttributes,
} from '../../core/messages/message-attributes.ts';
import { isBase64 } from '../../sqs/message-attribute-checks.ts';
import { withoutDeadLetterReason } from './dead-letter-reason.ts';

export interface MessageToImport extends MessageToSend {
  messageKey?: string | undefined;
}

const attributes = Type.Record(
  Type.String(),
  Type.Object(
    {
      DataType: Type.String(),
      StringValue: Type.Optional(Type.String()),
      // Buffer.from would silently drop what is not base64.
      BinaryValue: Type.Optional(Type.Refine(Type.String(), isBase64, () => 'must be base64')),
      // SQS reserves these, and some responses include them.
      StringListValues: Type.Optional(Type.Array(Type.String(), { maxItems: 0 })),
      BinaryListValues: Type.Optional(Type.Array(Type.String(), { maxItems: 0 })),
    },
    { additionalProperties: false },
  ),
);

/** What `export` prints: the parameters of SendMessage, without the queue, and the key and the due time. */
const exported = Type.Object(
  {
    MessageBody: Type.String(),
    MessageAttributes: Type.Optional(attributes),
    MessageSystemAttributes: Type.Optional(attributes),
    MessageGroupId: Type.Optional(Type.String()),
    MessageDeduplicationId: Type.Optional(Type.String()),
    DelaySeconds: Type.Optional(Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER })),
    MessageKey: Type.Optional(Type.String()),
    SendAt: Type.Optional(Type.String({ format: 'date-time' })),
    // The console's downloads have these. They are not imported.
    Errors: Type.Optional(Type.Unknown()),
  },
  { additionalProperties: false },
);

/** An element of `Messages` in the output of `aws sqs receive-message`. */
const received = Type.Object({
  MessageId: Type.Optional(Type.String()),
  Body: Type.String(),
  Attributes: Type.Optional(Type.Record(Type.String(), Type.String())),
  MessageAttributes: Type.Optional(attributes),
});

/** @throws {InputError} */
export function messagesIn(document: JsonDocument, isFifo: boolean): MessageToImport[] {
  const isResponse = has(document.value, 'Messages');
  const content = contentOf(document);
  const items: unknown[] = Array.isArray(content) ? content : [content];
  return items.map((item, index) =>
    isResponse || (has(item, 'Body') && has(item, 'MessageId'))
      ? fromReceived(item, locationIn(document, index), isFifo)
      : fromExported(item, locationIn(document, index), isFifo),
  );
}

/** Returns where a message of the document is, such as `Line 3`. */
export function locationIn(document: JsonDocument, index: number): string {
  return Array.isArray(contentOf(document))
    ? `Message ${index + 1} of the document at line ${document.firstLine}`
    : `Line ${document.firstLine}`;
}

function contentOf({ value }: JsonDocument): unknown {
  return has(value, 'Messages') ? value.Messages : value;
}

function has<Name extends string>(value: unknown, name: Name): value is Record<Name, unknown> {
  return typeof value === 'object' && value !== null && name in value;
}

function fromExported(value: unknown, location: string, isFifo: boolean): MessageToImport {
  const input = check(
    exported,
    value,
    `${location} does not have the parameters of SendMessage, such as {"MessageBody":"hello"}`,
  );
  if (input.MessageKey !== undefined && input.MessageDeduplicationId !== undefined) {
    throw new InputError(`${location} cannot have both a MessageKey and a MessageDeduplicationId.`);
  }
  if (isFifo && input.SendAt !== undefined) {
    throw new InputError(
      `${location} has a SendAt, but a FIFO queue cannot delay a single message.`,
    );
  }
  return {
    messageBody: input.MessageBody,
    // The delay dates from the export, so the message would be late by as long as the file has waited.
    ...(input.SendAt === undefined
      ? { delaySeconds: input.DelaySeconds }
      : { sendAt: new Date(input.SendAt) }),
    messageAttributes: toAttributes(input.MessageAttributes),
    messageGroupId: input.MessageGroupId,
    messageDeduplicationId: input.MessageDeduplicationId,
    traceHeader: input.MessageSystemAttributes?.['AWSTraceHeader']?.StringValue,
    messageKey: input.MessageKey,
  };
}

function fromReceived(value: unknown, location: string, isFifo: boolean): MessageToSend {
  const input = check(received, value, `${location} is not a received message`);
  const { MessageGroupId, MessageDeduplicationId, AWSTraceHeader } = input.Attributes ?? {};
  if (isFifo && MessageGroupId === undefined) {
    throw new InputError(
      `${location} has no MessageGroupId, which a FIFO queue needs. Receive with --attribute-names All.`,
    );
  }
  return {
    messageBody: input.Body,
    messageAttributes: toAttributes(input.MessageAttributes),
    messageGroupId: MessageGroupId,
    traceHeader: AWSTraceHeader,
    // As in `export`: distinct messages may share a deduplication ID, and the delay is already over.
    ...(isFifo
      ? { messageDeduplicationId: input.MessageId ?? MessageDeduplicationId }
      : { delaySeconds: 0 }),
  };
}

function toAttributes(stored: StoredAttributes | undefined): MessageAttributeValues | undefined {
  return stored && fromStoredAttributes(withoutDeadLetterReason(stored));
}

function check<const Shape extends TSchema>(
  shape: Shape,
  value: unknown,
  summary: string,
): Static<Shape> {
  if (Schema.Check(shape, value)) {
    return value as Static<Shape>;
  }
  const [, errors] = Schema.Errors(shape, value);
  const causes = errors
    .filter(({ keyword }) => keyword !== 'additionalProperties')
    .map(({ instancePath, keyword, message }) => {
      const member = JSON.stringify(instancePath.slice(1, 200).replaceAll('/', '.'));
      return `${instancePath ? member : 'it'} ${plainCauses[keyword] ?? message}`;
    });
  throw new InputError(`${summary}: ${causes.join('; ')}.`);
}

const plainCauses: Partial<Record<string, string>> = {
  boolean: 'is not allowed',
  format: 'must be a time with a time zone, such as 2030-01-31T09:30:00Z',
};
