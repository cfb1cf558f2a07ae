import type { MessageAttribute } from '../../sqs/message-attributes.ts';

/** An attribute of a message: text for the types `String` and `Number`, bytes for `Binary`. */
export interface MessageAttributeValue {
  /** `String`, `Number` or `Binary`, with a label of your own behind a dot if you like. */
  dataType: string;
  stringValue?: string | undefined;
  binaryValue?: Uint8Array | undefined;
}

export type MessageAttributeValues = Readonly<Record<string, MessageAttributeValue>>;

/** Attributes for a send, in which a plain string or number stands for a value of the type `String` or `Number`. */
export type MessageAttributesToSend = Readonly<
  Record<string, MessageAttributeValue | string | number>
>;

export function toAttributeValues(attributes: MessageAttributesToSend): MessageAttributeValues {
  if (Object.values(attributes).every((value) => typeof value === 'object' && value !== null)) {
    return attributes as MessageAttributeValues;
  }
  return Object.fromEntries(
    Object.entries(attributes).map(([name, value]) => [
      name,
      typeof value === 'string' || typeof value === 'number'
        ? { dataType: typeof value === 'string' ? 'String' : 'Number', stringValue: String(value) }
        : // The database refuses an attribute without a value, and names it.
          (value ?? {}),
    ]),
  );
}

/** Attributes as they are stored, which is as SQS writes them in JSON. */
export type StoredAttributes = Record<string, MessageAttribute>;

export function toStoredAttributes(
  attributes: MessageAttributesToSend | undefined,
): StoredAttributes | undefined {
  return (
    attributes &&
    Object.fromEntries(
      Object.entries(toAttributeValues(attributes)).map(
        ([name, { dataType, stringValue, binaryValue }]) => [
          name,
          {
            DataType: dataType,
            ...(stringValue !== undefined && { StringValue: stringValue }),
            ...(binaryValue !== undefined && {
              BinaryValue: Buffer.from(binaryValue).toString('base64'),
            }),
          },
        ],
      ),
    )
  );
}

export function fromStoredAttributes(stored: StoredAttributes): MessageAttributeValues {
  return Object.fromEntries(
    Object.entries(stored).map(([name, { DataType, StringValue, BinaryValue }]) => [
      name,
      {
        dataType: DataType,
        ...(StringValue !== undefined && { stringValue: StringValue }),
        ...(BinaryValue !== undefined && {
          binaryValue: new Uint8Array(Buffer.from(BinaryValue, 'base64')),
        }),
      },
    ]),
  );
}
