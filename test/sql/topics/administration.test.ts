import { describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { createQueue } from '../../support/sql-api-calls.ts';
import {
  account,
  bodies,
  createTopic,
  fifoTopic,
  publish,
  queueArn,
  raw,
  select,
  subscribeNewQueue,
} from './topic-calls.ts';

const database = useDatabase();
const { pool } = database;

describe('A topic', () => {
  it('can be created again only with the same attributes and tags', async () => {
    const create = (...values: object[]) => select(pool, 'create_topic', 'same', ...values);
    expect(await create({ DisplayName: 'a' }, { team: 'a' })).toBe(true);
    expect(await create()).toBe(false);
    expect(await create({ FifoTopic: false, SignatureVersion: 1, DisplayName: 'a' })).toBe(false);
    await expect(create({ DisplayName: 'b' })).rejects.toThrow('different attributes');
    await expect(create({}, { team: 'b' })).rejects.toThrow('different tags');
  });

  it.each([
    ['a b', {}, 'Topic Name'],
    ['a.fifo', {}, 'FifoTopic'],
    ['a', { FifoTopic: true }, '.fifo'],
    ['a', { Color: 'red' }, 'Color'],
    ['a', { MaximumMessageSize: 1e12 }, 'between 1024'],
    ['a', { ContentBasedDeduplication: true }, 'FIFO'],
    ['a', { Policy: '{' }, 'Policy'],
    ['a.fifo', { FifoTopic: true, ArchivePolicy: { MessageRetentionPeriod: 1 } }, 'not supported'],
  ])('cannot be %s with %j', async (name, attributes, cause) => {
    await expect(select(pool, 'create_topic', name, attributes)).rejects.toMatchObject({
      code: 'TQ102',
      message: expect.stringContaining(cause),
    });
  });

  it('limits its tags', async () => {
    const topic = await createTopic(pool);
    await expect(select(pool, 'tag_topic', topic, { 'aws:a': '' })).rejects.toThrow('reserved');
    await select(pool, 'tag_topic', topic, { ...Array(50).fill('x') });
    await expect(select(pool, 'tag_topic', topic, { more: '' })).rejects.toMatchObject({
      code: 'TQ104',
    });
  });

  it('limits its subscriptions', async () => {
    const topic = await createTopic(pool, fifoTopic);
    await pool.query(
      `select trunkline._subscribe($1, $2, $3::text || number, '{}', 'owner', null) from generate_series(1, 100) as number`,
      [account, topic, queueArn('q')],
    );
    await expect(subscribeNewQueue(pool, topic)).rejects.toMatchObject({ code: 'TQ105' });
  });

  it('has no subscriptions or deduplication IDs after it is recreated', async () => {
    const topic = await createTopic(pool, fifoTopic);
    const queue = await subscribeNewQueue(pool, topic);
    const first = await publish(pool, topic, 'x', { message_group_id: 'g' });
    await select(pool, 'delete_topic', topic);
    await select(pool, 'create_topic', topic, fifoTopic);
    expect(await publish(pool, topic, 'x', { message_group_id: 'g' })).not.toEqual(first);
    expect(await bodies(pool, queue)).toEqual(['x']);
  });
});

describe('A subscription', () => {
  it('can be made again only with the same attributes', async () => {
    const [topic, queue] = [await createTopic(pool), await createQueue(pool)];
    const subscribe = (attributes: object) => select(pool, 'subscribe', topic, queue, attributes);
    const arn = await subscribe({ FilterPolicy: '{"a":["b"]}' });
    expect(await subscribe({ FilterPolicy: { a: ['b'] }, RawMessageDelivery: 'FALSE' })).toBe(arn);
    expect(await select(pool, 'subscribe', topic, queueArn(queue))).toBe(arn);
    await expect(subscribe(raw)).rejects.toThrow('already exists');
    await expect(subscribe({ FilterPolicy: '{}' })).rejects.toThrow('already exists');
  });

  it('survives a purge, and loses its filter to an empty policy', async () => {
    const topic = await createTopic(pool);
    const queue = await subscribeNewQueue(pool, topic, { ...raw, FilterPolicy: { a: ['b'] } });
    await select(pool, 'purge_queue', queue);
    await publish(pool, topic, 'filtered');
    await select(pool, 'set_subscription_attributes', topic, queue, { FilterPolicy: {} });
    await publish(pool, topic, 'delivered');
    expect(await bodies(pool, queue)).toEqual(['delivered']);
  });

  it.each([
    ['misspelled', {}, 'does not exist'],
    ['q.fifo', {}, 'standard SNS topics'],
    ['http://localhost/q', {}, 'ARN of a queue'],
    ['q', { RawMessageDelivery: '' }, 'true or false'],
    ['q', { FilterPolicyScope: 'Body' }, 'MessageBody'],
    ['q', { FilterPolicy: '{' }, 'parse JSON'],
    ['q', { RedrivePolicy: { maxReceiveCount: 1 } }, 'deadLetterTargetArn'],
    ['q', { ReplayPolicy: { PointType: 'Timestamp' } }, 'not supported'],
  ])('cannot be for %s with %j', async (queue, attributes, cause) => {
    await expect(
      select(pool, 'subscribe', await createTopic(pool), queue, attributes),
    ).rejects.toThrow(cause);
  });
});
