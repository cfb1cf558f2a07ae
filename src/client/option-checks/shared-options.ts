import type { MessageAttributeValue } from '../../core/messages/message-attributes.ts';
import {
  bytes,
  either,
  number,
  type OptionTable,
  object,
  optionType,
  orNull,
  recordOf,
  seconds,
  text,
  time,
} from '../../core/options/option-types.ts';
import { isPgPool } from '../../core/pools/pg-pool.ts';
import type { SetQueueLimitsRequest } from '../../core/queue-limits.ts';

// These are the options that several functions take.

/** A column of the application's own row often supplies such a value, and SQL takes null for an omitted argument. */
export const textOrNull = orNull(text);

const attribute = object<MessageAttributeValue>({
  dataType: text,
  stringValue: text,
  binaryValue: bytes,
});

export const messageAttributes = orNull(
  recordOf({
    ...either(attribute, either(text, number)),
    expected: 'a string, a number or { dataType, stringValue }',
  }),
);

/** Every kind of send takes these, whether it sends now or later. */
export const contentOptions = { messageAttributes, priority: number, messageGroupId: textOrNull };

export const sendOptions = {
  delaySeconds: seconds,
  sendAt: orNull(time),
  ...contentOptions,
  messageDeduplicationId: textOrNull,
  traceHeader: textOrNull,
};

export const limitOptions: OptionTable<Omit<SetQueueLimitsRequest, 'queueName'>> = {
  maxInFlight: orNull(number),
  maxPerSecond: orNull(number),
  maxInFlightPerGroup: orNull(number),
};

export const schema = optionType<unknown>(
  "a Standard Schema validator such as Zod's",
  (value) => typeof Object(value)['~standard']?.validate === 'function',
);

export const backoff = optionType<object>(
  'a function, such as exponentialBackoff({ baseSeconds: 60 })',
  (value) => typeof value === 'function',
);

export const tracing = optionType<object>('openTelemetry of trunkline/opentelemetry', (value) =>
  ['send', 'receive', 'handle'].some((name) => typeof Object(value)[name] === 'function'),
);

export const pgPool = optionType<object>('a pg Pool', (value) => isPgPool(Object(value)));
