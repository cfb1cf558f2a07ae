import { type JobKey, jobKey, sendJobs } from './keys/job-batches.ts';
import { mergeSendParameters, type SendParameters, toSendParameters } from './message-to-send.ts';
import type { MessageToSend } from './requests.ts';
import { statements } from './statements.ts';

/** The messages that one statement sends. */
export interface Send {
  queueName: string;
  count: number;
  parameters: SendParameters;
  hasSendAt: boolean;
  /** The keys of jobs as a JSON list, if any has one. */
  jobKeys?: string | undefined;
}

export function toSend(
  queueName: string,
  messages: readonly (MessageToSend & { [jobKey]?: JobKey })[],
): Send {
  const hasKeys = messages.some((message) => jobKey in message);
  return {
    queueName,
    count: messages.length,
    parameters: toSendParameters(messages),
    hasSendAt: messages.some(({ sendAt }) => sendAt),
    jobKeys: hasKeys ? JSON.stringify(messages.map((message) => message[jobKey])) : undefined,
  };
}

/** Combines sends to a queue, each of which has one message and no key. */
export function mergeSends(queueName: string, singles: readonly Send[]): Send {
  return {
    queueName,
    count: singles.length,
    parameters: mergeSendParameters(singles.map(({ parameters }) => parameters)),
    hasSendAt: singles.some(({ hasSendAt }) => hasSendAt),
  };
}

/** Chooses the cheapest statement that can make the send. */
export function statementOf(send: Send): [text: string, values: (string | null)[]] {
  const values = [send.queueName, ...send.parameters];
  if (send.jobKeys !== undefined) {
    return [sendJobs, [...values, send.jobKeys]];
  }
  if (send.hasSendAt) {
    return [statements.sendMessagesAt, values];
  }
  if (send.count > 1) {
    return [statements.sendMessages, values];
  }
  return values.slice(2).every((option) => option === null)
    ? [statements.sendBody, values.slice(0, 2)]
    : [statements.sendMessage, values];
}
