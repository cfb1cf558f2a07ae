import { expect, it, onTestFinished, vi } from 'vitest';
import { listTopics } from '../../../src/admin/topics/reports.ts';
import { isUnavailable } from '../../../src/engine/routing/database-set.ts';
import { Topics } from '../../../src/engine/topics/topics.ts';
import { useTwoDatabases } from '../../support/two-databases.ts';
import { requireDefined } from '../../support/values.ts';
import { openClients } from './clients.ts';

const { main, second, urls, move, endMoves, openDatabases } = useTwoDatabases();
const open = () => openClients(String(urls()[0]));
const queuePrefix = 'arn:aws:sqs:us-east-1:000000000000:';
const raw = `'{"RawMessageDelivery": true}'`;
const inDatabase = (name: string) => ({ 'trunkline:database': name });

it('routes to queues that are created before or after their subscription', async () => {
  const { createTopic, createQueue, subscribe } = open();
  const topic = await createTopic('events');
  const before = await createQueue('before', inDatabase('second'));
  await subscribe(topic, before.arn);
  await subscribe(topic, `${queuePrefix}missing`, {
    RedrivePolicy: JSON.stringify({ deadLetterTargetArn: `${queuePrefix}dead` }),
  });
  const dead = await createQueue('dead', inDatabase('second'));
  await main.pool.query(`select trunkline.publish('events', 'x')`);
  expect([await before.bodies(), await dead.bodies()]).toEqual([['x'], ['x']]);
});

it('finds a topic in another database, and routes to a new queue before publishing', async () => {
  const { sns, createTopic, createQueue, subscribe } = open();
  await second.pool.query(`select trunkline.create_topic('local')`);
  const TopicArn = await createTopic('local');
  await subscribe(TopicArn, `${queuePrefix}billing`);
  await main.pool.query(`select trunkline.create_queue('billing')`);
  await sns.publish({ TopicArn, Message: 'x' });
  expect(await (await createQueue('billing')).bodies()).toEqual(['x']);
  expect((await sns.listTopics({})).Topics).toContainEqual({ TopicArn });
  expect((await second.pool.query('select from trunkline.subscriptions')).rowCount).toBe(1);
});

it('does not assume that a queue or topic is missing while a database is down', async () => {
  const { createTopic, createQueue, subscribe } = open();
  const topicArn = await createTopic('outage');
  await subscribe(topicArn, (await createQueue('routed', inDatabase('second'))).arn);
  const opened = openDatabases();
  const connect = vi.spyOn(second.pool, 'connect').mockRejectedValue(new Error('ECONNREFUSED'));
  onTestFinished(() => connect.mockRestore());
  const topics = new Topics(opened.databases);
  const topic = requireDefined(await topics.find({ accountId: '000000000000', name: 'outage' }));
  await topics.routeSubscriptions(topic);

  await subscribe(topicArn, `${queuePrefix}unknown`);
  await expect(topics.routeSubscriptions(topic)).rejects.toSatisfy(isUnavailable);
  await expect(topics.find({ ...topic, name: 'unknown' })).rejects.toSatisfy(isUnavailable);
});

it('routes SQL subscriptions in the background', async () => {
  const queue = await open().createQueue('search', inDatabase('second'));
  await main.pool.query(
    `select trunkline.create_topic('quiet'), trunkline.subscribe('quiet', $1, ${raw})`,
    [queue.arn],
  );
  await expect.poll(() => main.pool.query(`select trunkline.publish('quiet', 'x')`)).toBeDefined();
  expect(await queue.bodies()).toEqual(['x']);
});

it('keeps FIFO order while a subscribed queue moves away and back', async () => {
  const { sns, createTopic, createQueue, subscribe } = open();
  const TopicArn = await createTopic('moves.fifo');
  const queue = await createQueue('moves.fifo', inDatabase('main'));
  await subscribe(TopicArn, queue.arn);
  const publish = (Message: string) =>
    sns.publish({ TopicArn, Message, MessageGroupId: 'g', MessageDeduplicationId: Message });
  await publish('1');
  await move(queue.name, 'second');
  await publish('2');
  await endMoves(main);
  await publish('3');
  await move(queue.name, 'main');
  await publish('4');
  await endMoves(second);
  await publish('5');
  const visible = `select from trunkline.queue_backlog where queue_name = 'moves.fifo' and visible = 5`;
  await expect.poll(async () => (await main.pool.query(visible)).rowCount).toBe(1);
  expect(await queue.bodies()).toEqual([...'12345']);
});

it('lists only the first of two topics with the same name', async () => {
  const { createTopic, subscribe } = open();
  await subscribe(await createTopic('twice'), `${queuePrefix}reader`);
  await second.pool.query(`select trunkline.create_topic('twice')`);
  expect(
    await listTopics(openDatabases().databases, { accountId: '000000000000', prefix: 'twice' }),
  ).toMatchObject([{ subscriptions: 1 }]);
});
