import postgres from 'postgres';
import { expect, it, onTestFinished } from 'vitest';
import { fromPostgresJs, type Tracing, Trunkline } from '../../../src/client/index.ts';
import { useDatabase } from '../../support/database.ts';

const database = useDatabase();
const trunkline = new Trunkline(database.pool);

it('manages topics and subscriptions', async () => {
  const topic = { topicName: 'managed' };
  expect(await trunkline.createTopic({ ...topic, tags: { a: '1' } })).toBe(true);
  expect(await trunkline.listTopics()).toContain('managed');
  await trunkline.setTopicAttributes({ ...topic, attributes: { MaximumMessageSize: 2_048 } });
  expect(await trunkline.getTopicAttributes(topic)).toMatchObject({ MaximumMessageSize: '2048' });
  await trunkline.tagTopic({ ...topic, tags: { b: '2' } });
  await trunkline.untagTopic({ ...topic, tagKeys: ['a'] });
  expect(await trunkline.listTopicTags(topic)).toEqual({ b: '2' });

  const subscription = { ...topic, queueName: 'managed' };
  await trunkline.createQueue({ queueName: 'managed' });
  const subscriptionArn = await trunkline.subscribe(subscription);
  await trunkline.setSubscriptionAttributes({
    ...subscription,
    attributes: { FilterPolicy: { a: [1] } },
  });
  expect(await trunkline.listSubscriptions(topic)).toMatchObject([
    { subscriptionArn, queueName: 'managed', attributes: { FilterPolicy: '{"a": [1]}' } },
  ]);
  expect(await trunkline.unsubscribe(subscription)).toBe(true);
  expect(await trunkline.unsubscribe(subscription)).toBe(false);
  expect(await trunkline.deleteTopic(topic)).toBe(true);
  await expect(trunkline.listTopicTags(topic)).rejects.toMatchObject({ code: 'NotFound' });
});

it("publishes in order, in the caller's transaction and trace", async () => {
  const topicName = 'events.fifo';
  const queueName = 'billing.fifo';
  await trunkline.createTopic({ topicName, attributes: { FifoTopic: true } });
  await trunkline.createQueue({ queueName, attributes: { FifoQueue: true } });
  await trunkline.subscribe({ topicName, queueName });
  const tracing: Tracing = {
    send: (name, messages, work) => work(messages.map((one) => ({ ...one, traceHeader: name }))),
    receive: (_name, work) => work(),
    handle: (_name, _message, work) => work(),
  };
  const sql = postgres(database.url);
  onTestFinished(() => sql.end());
  const traced = new Trunkline(fromPostgresJs(sql), { tracing });
  const entry = (message: string) => ({
    message,
    subject: 's',
    messageGroupId: 'g',
    messageDeduplicationId: message,
  });

  await expect(
    traced.transaction(async (_sql, executor) => {
      await traced.publish({ topicName, ...entry('rolled-back') }, executor);
      throw new Error('abort');
    }),
  ).rejects.toThrow('abort');
  const entries = ['b', '\\u0000', 'a'].map(entry);
  const published = await traced.publishBatch({ topicName, entries });

  const received = await trunkline.receiveMessages({ queueName, maxNumberOfMessages: 10 });
  expect(received[0]?.traceHeader).toBe('events.fifo');
  expect(received.map(({ body }) => JSON.parse(body))).toMatchObject(
    published.map(({ messageId, sequenceNumber }, index) => ({
      MessageId: messageId,
      SequenceNumber: sequenceNumber,
      Subject: 's',
      Message: entries[index]?.message,
    })),
  );
  await trunkline.deleteQueue({ queueName });
  await expect(traced.publish({ topicName, ...entry('c') })).rejects.toMatchObject({
    code: 'DeliveryFailed',
  });
});

it.each(['\0', '\\\ud800'])('rejects the message %j', async (message) => {
  await expect(trunkline.publish({ topicName: 'any', message })).rejects.toMatchObject({
    code: 'InvalidParameter',
  });
});

it('tries a filter policy', async () => {
  const sample = {
    message: 'x',
    messageAttributes: { a: { dataType: 'Number', stringValue: '1' } },
  };
  expect(await trunkline.matchesFilterPolicy({ ...sample, filterPolicy: { a: [1] } })).toBe(true);
  expect(await trunkline.matchesFilterPolicy({ ...sample, filterPolicy: '{"a": [2]}' })).toBe(
    false,
  );
});
