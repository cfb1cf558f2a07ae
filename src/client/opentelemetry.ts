import {
  type Attributes,
  type Context,
  context,
  type Link,
  propagation,
  ROOT_CONTEXT,
  type Span,
  SpanKind,
  type SpanOptions,
  SpanStatusCode,
  trace,
} from '@opentelemetry/api';
import { TrunklineError } from '../core/errors/error.ts';
import type { MessageAttributeValues } from '../core/messages/message-attributes.ts';
import { readTraceHeader, toTraceHeader } from '../sqs/trace-header.ts';
import { HandlerFailure } from './handlers/errors.ts';
import type { Message } from './requests/message.ts';
import type { Tracing } from './requests/tracing.ts';
import { instruments } from './telemetry/instruments.ts';

/**
 * `import { openTelemetry } from 'trunkline/opentelemetry'`: spans and metrics by the semantic conventions for
 * messaging. Without an OpenTelemetry SDK in the process there are none.
 */
export const openTelemetry: Tracing = {
  async send(queueName, messages, work) {
    const links = messages.map((message) => linkTo(message));
    const options = {
      // A producer is who gives a message its trace context.
      kind: links.includes(undefined) ? SpanKind.PRODUCER : SpanKind.CLIENT,
      links: links.filter((link) => link !== undefined),
      attributes: sharedAttributes(messages),
      sentCount: messages.length,
    };
    return await inSpan('send', queueName, options, context.active(), async (span) => {
      const own = span.spanContext();
      const header = trace.isSpanContextValid(own) ? toTraceHeader(own) : undefined;
      const sent = await work(
        messages.map((message) => ({ ...message, traceHeader: message.traceHeader ?? header })),
      );
      const [first, ...others] = sent;
      span.setAttributes(
        others.length > 0
          ? { 'messaging.batch.message_count': sent.length }
          : { 'messaging.message.id': first?.messageId },
      );
      return sent;
    });
  },

  /** A receive that found nothing is not recorded, because a consumer would make one every 20 seconds. */
  async receive(queueName, work) {
    const startTime = performance.now();
    const receiving = work();
    const messages = await receiving.catch(() => undefined);
    if (messages?.length === 0) {
      return messages;
    }
    const links = messages?.map((message) => linkTo(message, describe(message))) ?? [];
    const options = {
      kind: SpanKind.CLIENT,
      startTime,
      links: links.filter((link) => link !== undefined),
      attributes: {
        'messaging.batch.message_count': messages?.length,
        ...sharedAttributes(messages ?? []),
      },
    };
    countConsumed('receive', queueName, messages ?? []);
    return await inSpan('receive', queueName, options, context.active(), () => receiving);
  },

  async handle(queueName, message, work) {
    const link = linkTo(message);
    const options = {
      kind: SpanKind.CONSUMER,
      links: link ? [link] : [],
      attributes: describe(message),
    };
    countConsumed('process', queueName, [message]);
    await inSpan('process', queueName, options, contextOf(message), work);
  },

  async handleBatch(queueName, messages, work) {
    const options = {
      kind: SpanKind.CONSUMER,
      links: messages.flatMap((message) => linkTo(message, describe(message)) ?? []),
      attributes: {
        'messaging.batch.message_count': messages.length,
        ...sharedAttributes(messages),
      },
    };
    countConsumed('process', queueName, messages);
    await inSpan('process', queueName, options, ROOT_CONTEXT, work);
  },
};

interface CarriesContext {
  messageAttributes?: MessageAttributeValues | undefined;
  traceHeader?: string | undefined;
}

const attributeGetter = {
  keys: (attributes: MessageAttributeValues) => Object.keys(attributes),
  get: (attributes: MessageAttributeValues, name: string) => attributes[name]?.stringValue,
};

/** Returns the trace context of a message: from attributes, where other libraries put it, or from its trace header. */
function contextOf({ messageAttributes = {}, traceHeader = '' }: CarriesContext): Context {
  const given = propagation.extract(ROOT_CONTEXT, messageAttributes, attributeGetter);
  const inHeader = readTraceHeader(traceHeader);
  return trace.getSpanContext(given) === undefined && inHeader !== undefined
    ? trace.setSpanContext(given, inHeader)
    : given;
}

/**
 * Returns undefined for a message without a trace context.
 *
 * @param attributes for spans about several messages
 */
function linkTo(message: CarriesContext, attributes: Attributes = {}): Link | undefined {
  const sender = trace.getSpanContext(contextOf(message));
  return sender && { context: sender, attributes };
}

function describe(message: Message): Attributes {
  return { 'messaging.message.id': message.messageId, ...sharedAttributes([message]) };
}

/** Returns the group and the attempt, each only if it is the same for all messages. The conventions name neither. */
function sharedAttributes(
  messages: readonly { messageGroupId?: string | undefined; receiveCount?: number }[],
): Attributes {
  const shared = (field: 'messageGroupId' | 'receiveCount'): string | number | undefined => {
    const value = messages[0]?.[field];
    return messages.every((message) => message[field] === value) ? value : undefined;
  };
  return {
    'messaging.trunkline.message.group_id': shared('messageGroupId'),
    'messaging.trunkline.message.attempt': shared('receiveCount'),
  };
}

type Operation = 'send' | 'receive' | 'process';

/** Metrics get no other attributes than these and `error.type`, since a group or an ID would multiply their series. */
function operationAttributes(operation: Operation, queueName: string): Attributes {
  return {
    'messaging.system': 'aws_sqs',
    'messaging.operation.name': operation,
    'messaging.operation.type': operation,
    'messaging.destination.name': queueName,
  };
}

const consumed = new WeakSet<Message>();

/** The conventions count a delivery once: at its receive or, if that was not traced, at its handler. */
function countConsumed(
  operation: Operation,
  queueName: string,
  messages: readonly Message[],
): void {
  const fresh = messages.filter((message) => !consumed.has(message));
  for (const message of fresh) {
    consumed.add(message);
  }
  if (fresh.length > 0) {
    instruments().consumedMessages.add(fresh.length, operationAttributes(operation, queueName));
  }
}

interface OperationOptions extends SpanOptions {
  /** By `performance.now()`. */
  startTime?: number;
  sentCount?: number;
}

/** Runs an operation in a span, and records its metrics. */
async function inSpan<Result>(
  operation: Operation,
  queueName: string,
  { attributes, sentCount, ...options }: OperationOptions,
  parent: Context,
  work: (span: Span) => Promise<Result>,
): Promise<Result> {
  const measured = operationAttributes(operation, queueName);
  const startTime = options.startTime ?? performance.now();
  // Not kept for later calls: an SDK may be registered after this file was loaded.
  const tracer = trace.getTracer('trunkline');
  const name = `${operation} ${queueName}`;
  return await tracer.startActiveSpan(
    name,
    { ...options, attributes: { ...measured, 'messaging.system.name': 'aws.sqs', ...attributes } },
    parent,
    async (span) => {
      try {
        return await work(span);
      } catch (error) {
        const thrown = error instanceof HandlerFailure ? error.cause : error;
        measured['error.type'] = recordError(span, thrown);
        throw error;
      } finally {
        const endTime = performance.now();
        const { operationDuration, processDuration, sentMessages } = instruments();
        const duration = operation === 'process' ? processDuration : operationDuration;
        duration.record((endTime - startTime) / 1_000, measured);
        if (sentCount !== undefined) {
          sentMessages.add(sentCount, measured);
        }
        span.end(endTime);
      }
    },
  );
}

/** Returns the error's type. */
function recordError(span: Span, thrown: unknown): string {
  const error = thrown instanceof Error ? thrown : new Error(String(thrown));
  const type = error instanceof TrunklineError ? error.code : error.name;
  span.setAttribute('error.type', type);
  span.setStatus({ code: SpanStatusCode.ERROR, message: error.message });
  span.recordException(error);
  return type;
}
