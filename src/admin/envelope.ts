/** Shared by the CLI and the console's pages, so it imports nothing. */

/** What a topic delivers to a queue, unless the subscription is raw. */
export interface Envelope {
  message: string;
  messageId: string | undefined;
  topicArn: string;
  subject: string | undefined;
  attributes: [name: string, attribute: { type: string; value: string }][];
}

/** The same as in `trunkline._is_envelope`, so that a search looks inside whatever is shown unwrapped. */
const firstBytes = '{\n  "Type" : "Notification",';

/** Returns undefined unless the body is a well-formed envelope. Any sender can imitate one. */
export function parseEnvelope(body: string): Envelope | undefined {
  if (!body.startsWith(firstBytes)) {
    return undefined;
  }
  let members: Record<string, unknown>;
  try {
    members = JSON.parse(body);
  } catch {
    return undefined;
  }
  const { Message, MessageId, TopicArn, Subject, MessageAttributes } = members;
  if (typeof Message !== 'string' || typeof TopicArn !== 'string') {
    return undefined;
  }
  const attributes = typeof MessageAttributes === 'object' ? (MessageAttributes ?? {}) : {};
  return {
    message: Message,
    messageId: typeof MessageId === 'string' ? MessageId : undefined,
    topicArn: TopicArn,
    subject: typeof Subject === 'string' ? Subject : undefined,
    attributes: Object.entries(attributes).flatMap(([name, attribute]) =>
      typeof attribute?.Type === 'string' && typeof attribute.Value === 'string'
        ? [[name, { type: attribute.Type, value: attribute.Value }]]
        : [],
    ),
  };
}

/** Returns the message inside an envelope, or else the body itself. */
export function innerMessage(body: string): string {
  return parseEnvelope(body)?.message ?? body;
}
