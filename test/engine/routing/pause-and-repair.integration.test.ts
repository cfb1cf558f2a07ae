import { expect, it } from 'vitest';
import { QueueMetrics } from '../../../src/admin/metrics/queue-metrics.ts';
import { Trunkline } from '../../../src/client/index.ts';
import { openConsole } from '../../admin/console/console-port.ts';
import { useWaitingPolls } from '../../support/server-events.ts';
import { deadLettersTo, useCluster } from './cluster.ts';

const cluster = useCluster();
const polls = useWaitingPolls();
const trunkline = new Trunkline(cluster.stores.a.pool);

it.each(['jobs', 'jobs.fifo'])('holds long polls on %s until it is resumed', async (queueName) => {
  const QueueUrl = queueName;
  await cluster.create(queueName, 'a', { VisibilityTimeout: '600' });
  await cluster.send('a', queueName, ['first']);
  const attempt = { QueueUrl, ReceiveRequestAttemptId: 'attempt' };
  const received = await cluster.ok('ReceiveMessage', attempt);
  const [{ ReceiptHandle }] = received.Messages as [{ ReceiptHandle: string }];
  const attributes = await trunkline.getQueueAttributes({ queueName });
  expect(await trunkline.pauseQueue({ queueName })).toBe(true);
  expect(await trunkline.pauseQueue({ queueName })).toBe(false);
  expect(await trunkline.getQueueAttributes({ queueName })).toEqual({
    ...attributes,
    MessageRetentionPeriod: '315360000',
    LastModifiedTimestamp: expect.any(String),
  });

  await cluster.send('a', queueName, ['second'], 'other');
  expect((await cluster.ok('ReceiveMessage', attempt)).Messages ?? []).toEqual([]);
  expect(await trunkline.receiveMessages({ queueName })).toEqual([]);
  await cluster.ok('ChangeMessageVisibility', { QueueUrl, ReceiptHandle, VisibilityTimeout: 60 });
  await cluster.ok('DeleteMessage', { QueueUrl, ReceiptHandle });

  const [{ Messages }, wasPaused] = await Promise.all([
    cluster.ok('ReceiveMessage', { QueueUrl, WaitTimeSeconds: 20 }),
    polls.untilWaiting(queueName).then(() => trunkline.resumeQueue({ queueName })),
  ]);
  expect([Messages, wasPaused]).toMatchObject([[{ Body: 'second' }], true]);
  expect(await trunkline.resumeQueue({ queueName })).toBe(false);
});

it('keeps a pause through a purge and a move, without stalling transfers', async () => {
  const queueName = 'moving.fifo';
  await cluster.create(queueName, 'a');
  await trunkline.pauseQueue({ queueName });
  const text =
    'select paused_at, paused_by from trunkline.queue_backlog where paused_at is not null';
  const pauses = await cluster.everywhere(text);
  const metrics = await new QueueMetrics(cluster.databases.main.statements, 10).collect();
  expect(metrics.find(({ name }) => name.includes('paused'))?.values).toMatchObject([
    {
      labels: { queue: queueName, paused_by: pauses[0].paused_by },
      value: pauses[0].paused_at / 1000,
    },
  ]);

  await trunkline.purgeQueue({ queueName });
  await cluster.send('a', queueName, ['before']);
  await cluster.move(queueName, 'b');
  await cluster.send('a', queueName, ['after']);
  await cluster.settle();
  expect(await cluster.everywhere(text)).toEqual(pauses);
  expect(await cluster.take('b', queueName)).toEqual([]);
  await expect(trunkline.resumeQueue({ queueName })).rejects.toThrow('does not exist');

  const call = await openConsole(cluster.stores.a, {}, cluster.environment());
  expect((await call(`queues/${queueName}/resume`, { body: {} })).body).toEqual({
    isChanged: true,
    retentionNote: 'Retention is back at four days.',
  });
  expect(await cluster.take('b', queueName)).toEqual(['before', 'after']);
});

it.each(['', '.fifo'])('returns dead letters%s to a source in another database', async (suffix) => {
  const [dead, source] = [`dead${suffix}`, `source${suffix}`];
  await cluster.create(dead, 'a');
  await cluster.create(source, 'b');
  await cluster.set(source, deadLettersTo(dead));
  await cluster.send('b', source, ['library', 'selected', 'matching']);
  await cluster.sql(
    'b',
    `select trunkline.record_message_error($1, receipt_handle, 'Timeout'), trunkline.dead_letter_message($1, receipt_handle, '')
    from trunkline.receive_message($1, 10)`,
    source,
  );
  await cluster.settle();
  const call = await openConsole(cluster.stores.a, {}, cluster.environment());
  const path = `queues/${dead}/messages`;
  const [first, second] = (await call(path)).body.messages;
  expect(
    await trunkline.redriveMessages({ queueName: dead, messageIds: [first.messageId] }),
  ).toEqual([{ messageId: first.messageId, outcome: 'redriven' }]);
  await call(`${path}/move`, { body: { ids: [second.id], to: source } });
  await call(`${path}/redrive`, { body: { filter: { reason: 'Timeout' }, isDryRun: false } });
  await cluster.settle();
  expect(
    await cluster.everywhere('select distinct last_error from trunkline.queue_messages'),
  ).toEqual([{ last_error: null }]);
  expect(await cluster.take('b', source)).toEqual(['library', 'selected', 'matching']);
});

it('cancels a delayed message before it is forwarded, and says when it is too late', async () => {
  const queueName = 'reminders';
  await cluster.create(queueName, 'b');
  await cluster.forward(queueName, 'a');
  const entries = [900, 0].map((delaySeconds) => ({ messageBody: 'body', delaySeconds }));
  const sent = await trunkline.sendMessageBatch({ queueName, entries });
  await cluster.maintain();
  const messageIds = sent.map(({ messageId }) => messageId);
  expect(await trunkline.discardMessages({ queueName, messageIds })).toMatchObject([
    { outcome: 'discarded' },
    { outcome: 'other_database' },
  ]);
});
