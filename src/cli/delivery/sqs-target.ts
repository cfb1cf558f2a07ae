import type { SendMessageRequest, SQS } from '@aws-sdk/client-sqs';
import { DeadLetterError, type Message } from '../../client/index.ts';
import { escapeControls } from '../../config/terminal-text.ts';
import { abortable } from '../../core/timers.ts';
import { CommandError } from '../command-error.ts';
import { isRefusal, openEndpoint } from '../copy/endpoint.ts';
import { withoutDeadLetterReason } from '../transfer/dead-letter-reason.ts';
import { type Target, UnavailableError } from './target.ts';

const maxReasonLength = 500;

/** Sends each message in a call of its own, because the entries of a batch can fail out of order. */
export function openSqsTarget(sourceName: string, url: URL, timeoutSeconds: number): Target {
  const queueUrl = url.origin + url.pathname.replace(/\/+$/, '');
  const { sqs, queueName } = openEndpoint(queueUrl, undefined, timeoutSeconds);
  if (queueName === undefined) {
    throw new CommandError('--to must be a queue URL, which ends with an account ID and a name.');
  }
  const isFifo = queueName.endsWith('.fifo');
  if (isFifo && !sourceName.endsWith('.fifo')) {
    throw new CommandError(
      `The FIFO queue ${queueName} needs a FIFO source, but ${sourceName} is a standard queue.`,
    );
  }
  return {
    name: queueUrl,
    async deliver({ messages: [message], signal }) {
      try {
        // The SDK's own deadline does not cover its search for credentials.
        await abortable(send(sqs, toRequest(message, queueUrl, isFifo), signal), signal);
      } catch (error) {
        const { message: text, cause } = Object(error);
        // After its first line, an error about a signature quotes the request with its session token.
        const [line = ''] = String(text).split('\n');
        const reason = escapeControls(line.slice(0, maxReasonLength));
        throw isFaultOfMessage(cause) ? new DeadLetterError(reason) : new UnavailableError(reason);
      }
    },
  };
}

/** Repeats a request once with fresh credentials. A file states no expiry time, so the SDK never rereads it unasked. */
async function send(sqs: SQS, request: SendMessageRequest, signal: AbortSignal): Promise<void> {
  try {
    await sqs.sendMessage(request);
  } catch (error) {
    if (!isFaultOfCredentials(error)) {
      throw error;
    }
    await sqs.config.credentials({ forceRefresh: true }).catch(() => Promise.reject(error));
    // After its deadline, the message may already be on its way again.
    signal.throwIfAborted();
    await sqs.sendMessage(request);
  }
}

/** A revoked session, or the key of another user, is refused as `AccessDenied`. */
function isFaultOfCredentials(error: unknown): boolean {
  const codes = /Token|Signature|AccessKey|AccessDenied|InvalidSecurity|UnrecognizedClient/;
  return isRefusal(error) && codes.test(Object(error.cause).name);
}

function toRequest(message: Message, queueUrl: string, isFifo: boolean): SendMessageRequest {
  const attributes = Object.entries(withoutDeadLetterReason(message.messageAttributes)).map(
    ([name, value]) => [
      name,
      { DataType: value.dataType, StringValue: value.stringValue, BinaryValue: value.binaryValue },
    ],
  );
  return {
    QueueUrl: queueUrl,
    MessageBody: message.body,
    MessageGroupId: message.messageGroupId,
    // Two messages that were sent more than five minutes apart may have the same deduplication ID.
    ...(isFifo && { MessageDeduplicationId: message.messageId }),
    ...(attributes.length > 0 && { MessageAttributes: Object.fromEntries(attributes) }),
    ...(message.traceHeader !== undefined && {
      MessageSystemAttributes: {
        AWSTraceHeader: { DataType: 'String', StringValue: message.traceHeader },
      },
    }),
  };
}

/**
 * Whether the target refused the size, characters or attributes of this message. `InvalidParameterValue` is also the
 * code for a wrong URL or queue type, which would dead-letter every message, so there the text decides.
 */
function isFaultOfMessage(error: unknown): boolean {
  const { name, message, $metadata } = Object(error);
  const aboutMessage =
    /must be shorter than|invalid (binary )?character|message ?(\(user\) |system )?attributes?\b|AWSTraceHeader/i;
  return (
    $metadata?.httpStatusCode === 413 ||
    name === 'InvalidMessageContents' ||
    (/^InvalidParameterValue/.test(name) && aboutMessage.test(message))
  );
}
