import { randomUUID } from 'node:crypto';
import type { Connection } from '../../support/sessions.ts';
import {
  call,
  createQueue,
  receive,
  type SqlReceived,
  type SqlSent,
} from '../../support/sql-api-calls.ts';
import { onlyItem } from '../../support/values.ts';

type Values = Record<string, unknown>;

export const account = '000000000000';
export const raw = { RawMessageDelivery: true };
export const fifoTopic = { FifoTopic: true, ContentBasedDeduplication: true };
export const fifoQueue = { FifoQueue: true };

export const queueArn = (name: string): string => `arn:aws:sqs:us-east-1:${account}:${name}`;
export const topicArn = (name: string): string => `arn:aws:sns:us-east-1:${account}:${name}`;
export const text = (value: string): Values => ({ DataType: 'String', StringValue: value });
export const redriveTo = (queue: string): Values => ({
  RedrivePolicy: { deadLetterTargetArn: queueArn(queue) },
});

/** Calls a function that returns one value, with positional arguments. */
export async function select(
  connection: Connection,
  name: string,
  ...values: unknown[]
): Promise<unknown> {
  const list = values.map((_, index) => `$${index + 1}`);
  const { rows } = await connection.query(`select trunkline.${name}(${list}) as value`, values);
  return onlyItem(rows).value;
}

export async function createTopic(
  connection: Connection,
  attributes: Values = {},
): Promise<string> {
  const name = randomUUID() + (attributes['FifoTopic'] ? '.fifo' : '');
  await select(connection, 'create_topic', name, attributes);
  return name;
}

export async function subscribeNewQueue(
  connection: Connection,
  topic: string,
  attributes: Values = raw,
  queueAttributes: Values = {},
): Promise<string> {
  const queue = await createQueue(connection, queueAttributes);
  await select(connection, 'subscribe', topic, queue, attributes);
  return queue;
}

export async function publish(
  connection: Connection,
  topic: string,
  message: string,
  options: Values = {},
): Promise<SqlSent> {
  return onlyItem(
    await call<SqlSent>(connection, 'publish', { topic_name: topic, message, ...options }),
  );
}

export function receiveAll(connection: Connection, queue: string): Promise<SqlReceived[]> {
  return receive(connection, queue, { max_number_of_messages: 1_000, visibility_timeout: 3_600 });
}

export async function bodies(connection: Connection, queue: string): Promise<string[]> {
  return (await receiveAll(connection, queue)).map(({ body }) => body);
}
