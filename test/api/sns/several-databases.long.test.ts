import { expect, it } from 'vitest';
import { useTwoDatabases } from '../../support/two-databases.ts';
import { openClients } from './clients.ts';

const { main, second, urls, move, endMoves } = useTwoDatabases();
const open = () => openClients(String(urls()[0]));
const raw = `'{"RawMessageDelivery": true}'`;
const inDatabase = (name: string) => ({ 'trunkline:database': name });

it('routes to queues that are created before or after their subscription', async () => {
  const { createTopic, createQueue, subscribe } = open();
  const topic = await createTopic('events');
  const before = await createQueue('before', inDatabase('second'));
  const arnOf = (name: string) => before.arn.replace('before', name);
  await subscribe(topic, before.arn);
  await subscribe(topic, arnOf('missing'), {
    RedrivePolicy: JSON.stringify({ deadLetterTargetArn: arnOf('dead') }),
  });
  const dead = await createQueue('dead', inDatabase('second'));
  await main.pool.query(`select trunkline.publish('events', 'x')`);
  expect([await before.bodies(), await dead.bodies()]).toEqual([['x'], ['x']]);
});

it('publishes at once to a topic that SQL set up in another database', async () => {
  const { sns, createTopic, createQueue } = open();
  const queue = await createQueue('billing', inDatabase('main'));
  await second.pool.query(
    `select trunkline.create_topic('local'), trunkline.subscribe('local', $1, ${raw})`,
    [queue.arn],
  );
  const TopicArn = await createTopic('local');
  await sns.publish({ TopicArn, Message: 'x' });
  expect(await queue.bodies()).toEqual(['x']);
  expect((await sns.listTopics({})).Topics).toContainEqual({ TopicArn });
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
