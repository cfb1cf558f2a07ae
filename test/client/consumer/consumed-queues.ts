import type { PoolClient } from 'pg';
import { expect } from 'vitest';
import {
  DatabaseSource,
  type MessageSource,
  type NewQueueAttributes,
  SqsSource,
  Trunkline,
} from '../../../src/client/index.ts';
import { jsonClient } from '../../support/clients.ts';
import { useDatabase } from '../../support/database.ts';
import { useServer } from '../../support/server.ts';

export const never = (): Promise<never> => new Promise(() => {});

export const numbered = (length: number): string[] =>
  Array.from({ length }, (_, index) => String(index));

/** Queues of a test file, and the ways in which a consumer receives from them. */
export function useConsumedQueues() {
  const database = useDatabase();
  const server = useServer(database);
  const trunkline = new Trunkline(database.pool);

  let lastQueue = 0;

  async function openQueue(attributes: NewQueueAttributes = {}): Promise<string> {
    lastQueue += 1;
    const queueName = `queue-${lastQueue}${attributes.FifoQueue ? '.fifo' : ''}`;
    await trunkline.createQueue({ queueName, attributes });
    return queueName;
  }

  async function openWithDeadLetterQueue(maxReceiveCount: number) {
    const deadLetterQueue = await openQueue({ FifoQueue: true });
    const deadLetterTargetArn = `arn:aws:sqs:us-east-1:000000000000:${deadLetterQueue}`;
    const queueName = await openQueue({
      FifoQueue: true,
      RedrivePolicy: { deadLetterTargetArn, maxReceiveCount },
    });
    return { queueName, deadLetterQueue };
  }

  async function send(queueName: string, bodies: readonly string[], group?: string): Promise<void> {
    await trunkline.sendMessageBatch({
      queueName,
      entries: bodies.map((messageBody) => ({
        messageBody,
        ...(group !== undefined && {
          messageGroupId: group,
          messageDeduplicationId: `${group}-${messageBody}`,
        }),
      })),
    });
  }

  async function openWithAttempts(maxReceiveCount: number, type: NewQueueAttributes = {}) {
    const deadLetterTargetArn = `arn:aws:sqs:us-east-1:000000000000:${await openQueue(type)}`;
    return await openQueue({ ...type, RedrivePolicy: { deadLetterTargetArn, maxReceiveCount } });
  }

  async function sendToGroups(queueName: string, bodies: string[], groups: number): Promise<void> {
    await trunkline.sendMessageBatch({
      queueName,
      entries: bodies.map((messageBody, index) => ({
        messageBody,
        ...(queueName.endsWith('.fifo') && {
          messageGroupId: String(index % groups),
          messageDeduplicationId: messageBody,
        }),
      })),
    });
  }

  /** Leaves the visible messages with two receives that were never answered, so that their next is the third. */
  async function interruptTwice(queueName: string, transaction?: PoolClient): Promise<void> {
    for (const _ of [1, 2]) {
      const request = { queueName, maxNumberOfMessages: 100, visibilityTimeout: 0 };
      await trunkline.receiveMessages(request, transaction);
    }
  }

  async function counts(queueName: string): Promise<{ visible: number; inFlight: number }> {
    const attributes = await trunkline.getQueueAttributes({ queueName });
    return {
      visible: Number(attributes.ApproximateNumberOfMessages),
      inFlight: Number(attributes.ApproximateNumberOfMessagesNotVisible),
    };
  }

  async function untilEmpty(queueName: string): Promise<void> {
    await expect
      .poll(() => counts(queueName), { timeout: 20_000 })
      .toEqual({ visible: 0, inFlight: 0 });
  }

  const openOverHttp = (queueName: string) =>
    new SqsSource(jsonClient(server.url), `${server.url}/000000000000/${queueName}`);
  const sources: { name: string; open(queueName: string): MessageSource }[] = [
    { name: 'the database', open: (queueName) => new DatabaseSource(trunkline, queueName) },
    { name: 'HTTP', open: openOverHttp },
  ];

  return {
    database,
    server,
    trunkline,
    openQueue,
    openWithDeadLetterQueue,
    openWithAttempts,
    send,
    sendToGroups,
    interruptTwice,
    counts,
    untilEmpty,
    sources,
    openOverHttp,
  };
}
