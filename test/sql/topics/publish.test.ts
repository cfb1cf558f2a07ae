import { describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { openParty, openSession } from '../../support/sessions.ts';
import { call, createQueue, receiveOne, type SqlSent, send } from '../../support/sql-api-calls.ts';
import {
  account,
  bodies,
  createTopic,
  fifoQueue,
  fifoTopic,
  publish,
  raw,
  receiveAll,
  redriveTo,
  select,
  subscribeNewQueue,
  text,
  topicArn,
} from './topic-calls.ts';

const database = useDatabase();
const { pool } = database;

const elevenAttributes = Object.fromEntries([...'abcdefghijk'].map((name) => [name, text(name)]));
const inGroup = { message_group_id: 'g' };

async function failuresOf(topic: string): Promise<unknown[]> {
  const { rows } = await pool.query(
    'select * from trunkline.failed_deliveries where topic_name = $1',
    [topic],
  );
  return rows;
}

describe('publish', () => {
  it('reaches every queue on commit, and none on rollback', async () => {
    const topic = await createTopic(pool);
    await publish(pool, topic, 'before any subscription');
    const queues = [await subscribeNewQueue(pool, topic), await subscribeNewQueue(pool, topic)];
    const session = await openSession(database);
    for (const end of ['rollback', 'commit']) {
      await session.query('begin');
      await session.query('select trunkline.publish($1, to_jsonb($2::text))', [topic, end]);
      await session.query(end);
    }
    for (const queue of queues) {
      expect(await bodies(pool, queue)).toEqual(['"commit"']);
    }
  });

  it.each([1, 200_000])(
    'applies the settings of each queue to a batch with bodies of %i bytes',
    async (bytes) => {
      const topic = await createTopic(pool);
      const subscribe = () => subscribeNewQueue(pool, topic);
      const queues = [await subscribe(), await subscribe(), await subscribe(), await subscribe()];
      const [, delayed, noisy] = queues;
      await call(pool, 'set_queue_attributes', {
        queue_name: delayed,
        attributes: { DelaySeconds: '600' },
      });
      await pool.query(
        `with queue as (update trunkline.queues set has_noisy_groups = true where name = $1 returning id)
      insert into trunkline.noisy_groups select id, 'loud', now() from queue`,
        [noisy],
      );
      await pool.query(`select trunkline.publish_batch($1, array_fill(repeat('x', $2), '{30}'))`, [
        topic,
        bytes,
      ]);
      const { rows } = await pool.query(
        `select
        (select sum(added)::integer from trunkline.count_deltas where queue_id = queue.id) as counted,
        count(*)::integer as stored,
        bool_and(visible_at > now()) as delayed,
        bool_and(is_preferred is true) as preferred
      from trunkline.queues as queue
      join trunkline.messages on queue_id = queue.id
      where name = any ($1)
      group by queue.id
      order by queue.id`,
        [queues],
      );
      expect(rows).toEqual(
        queues.map((name) => ({
          counted: 30,
          stored: 30,
          delayed: name === delayed,
          preferred: name === noisy,
        })),
      );
    },
  );

  it('gives each raw copy of a batch its own ID and attributes', async () => {
    const topic = await createTopic(pool);
    const queues = [await subscribeNewQueue(pool, topic), await subscribeNewQueue(pool, topic)];
    await call(pool, 'publish_batch', {
      topic_name: topic,
      messages: ['a', 'b'],
      message_attributes: [null, { n: text('b') }],
    });
    const copies = (await Promise.all(queues.map((queue) => receiveAll(pool, queue)))).flat();
    expect(new Set(copies.map((copy) => copy.message_id)).size).toBe(4);
    expect(copies.filter((copy) => copy.message_attributes).map(({ body }) => body)).toEqual([
      'b',
      'b',
    ]);
  });

  it('delivers the same message raw and in an envelope', async () => {
    const topic = await createTopic(pool);
    const rawQueue = await subscribeNewQueue(pool, topic);
    const queue = await createQueue(pool);
    const arn = await select(pool, 'subscribe', topic, queue);
    const body = '"é\\\n😀';
    const shared = { ...inGroup, trace_header: 'Root=1' };
    const message_attributes = { a: text('"x"'), b: { DataType: 'Binary', BinaryValue: 'AQI=' } };
    const sent = await publish(pool, topic, body, { ...shared, subject: 'Hi', message_attributes });

    expect(await receiveOne(pool, rawQueue)).toMatchObject({ ...shared, body, message_attributes });
    const wrapped = await receiveOne(pool, queue);
    expect(wrapped).toMatchObject({ ...shared, message_attributes: null });
    expect(wrapped.body).toMatch(/^\{\n {2}"Type" : "Notification",\n/);
    expect(Object.entries(JSON.parse(wrapped.body))).toEqual(
      Object.entries({
        Type: 'Notification',
        MessageId: sent.message_id,
        TopicArn: topicArn(topic),
        Subject: 'Hi',
        Message: body,
        Timestamp: expect.stringMatching(/^[\d-]{10}T[\d:]{8}\.\d{3}Z$/),
        SignatureVersion: '1',
        Signature: 'UNSIGNED',
        SigningCertURL:
          'https://sns.us-east-1.amazonaws.com/SimpleNotificationService-unsigned.pem',
        UnsubscribeURL: `https://trunkline.invalid/?Action=Unsubscribe&SubscriptionArn=${arn}`,
        MessageAttributes: {
          a: { Type: 'String', Value: '"x"' },
          b: { Type: 'Binary', Value: 'AQI=' },
        },
      }),
    );
  });

  it.each([
    ['{"default": "d", "sqs": "s"}', 's'],
    ['{"default": "d", "sqs": {}}', 'd'],
  ])('selects the body of the structured message %s', async (message, body) => {
    const topic = await createTopic(pool);
    const queue = await subscribeNewQueue(pool, topic);
    await publish(pool, topic, message, {
      message_structure: 'json',
      message_attributes: elevenAttributes,
    });
    expect(await receiveOne(pool, queue)).toMatchObject({ body, message_attributes: null });
  });

  it('counts attributes toward the size limit', async () => {
    const topic = await createTopic(pool);
    const options = { message_attributes: { a: text('é') } };
    const fitting = 'x'.repeat(262_144 - Buffer.byteLength('aStringé'));
    await publish(pool, topic, fitting, options);
    await expect(publish(pool, topic, `${fitting}x`, options)).rejects.toThrow('too long');
    await select(pool, 'set_topic_attributes', topic, { MaximumMessageSize: 262_145 });
    await publish(pool, topic, `${fitting}x`, options);
  });

  it.each([
    [{ topic_name: 'missing' }, 'TQ101'],
    [{ message: '' }, 'TQ102'],
    [{ message: null }, 'TQ102'],
    [{ subject: '' }, 'TQ102'],
    [{ subject: 'a\nb' }, 'TQ102'],
    [{ message_group_id: 'a b' }, 'TQ102'],
    [{ message_deduplication_id: 'd' }, 'TQ102'],
    [{ message_structure: 'json' }, 'TQ102'],
    [{ trace_header: '\u0001' }, 'TQ102'],
    [{ message_attributes: { 'AWS.a': text('x') } }, 'TQ103'],
    [{ message_attributes: { a: 'x' } }, 'TQ103'],
    [{ message_attributes: { a: { DataType: 'String.', StringValue: 'x' } } }, 'TQ103'],
  ])('rejects %j', async (options, code) => {
    await expect(publish(pool, await createTopic(pool), '{}', options)).rejects.toMatchObject({
      code,
    });
  });

  it('accepts an empty batch, and rejects arrays of different lengths', async () => {
    const topic_name = await createTopic(pool, fifoTopic);
    expect(await call(pool, 'publish_batch', { topic_name, messages: null })).toEqual([]);
    await expect(
      call(pool, 'publish_batch', { topic_name, messages: ['a'], subjects: [] }),
    ).rejects.toThrow('one element for each');
  });
});

describe('A FIFO topic', () => {
  it('keeps the order of a batch and holds back duplicates, even from standard queues', async () => {
    const topic = await createTopic(pool, fifoTopic);
    const fifo = await subscribeNewQueue(pool, topic, {}, fifoQueue);
    const standard = await subscribeNewQueue(pool, topic);
    const messages = Array.from({ length: 60 }, (_, index) => String(99 - (index % 50)));
    const sent = await call<SqlSent>(pool, 'publish_batch', {
      topic_name: topic,
      messages,
      message_group_ids: messages.map(() => 'g'),
    });
    expect(sent.slice(50)).toEqual(sent.slice(0, 10));
    expect(await publish(pool, topic, '99', inGroup)).toEqual(sent[0]);
    expect((await bodies(pool, fifo)).map((body) => JSON.parse(body))).toMatchObject(
      sent
        .slice(0, 50)
        .map((one, index) => ({ Message: messages[index], SequenceNumber: one.sequence_number })),
    );
    expect(await receiveAll(pool, standard)).toMatchObject(
      Array(50).fill({ message_group_id: null, message_deduplication_id: null }),
    );
  });

  it.each([
    ['Topic', 1],
    ['MessageGroup', 2],
  ])('deduplicates in the scope %s', async (FifoThroughputScope, count) => {
    const topic = await createTopic(pool, { ...fifoTopic, FifoThroughputScope });
    const queue = await subscribeNewQueue(pool, topic);
    for (const message_group_id of 'aba') {
      await publish(pool, topic, 'x', { message_group_id });
    }
    expect(await bodies(pool, queue)).toHaveLength(count);
  });

  it('requires a group and a deduplication ID', async () => {
    const topic = await createTopic(pool, { FifoTopic: true });
    await expect(publish(pool, topic, 'x')).rejects.toThrow('MessageGroupId');
    await expect(publish(pool, topic, 'x', inGroup)).rejects.toThrow('MessageDeduplicationId');
  });

  it('numbers a group in commit order, without blocking other groups', async () => {
    const topic = await createTopic(pool, fifoTopic);
    const [first, second] = [await openParty(database), await openParty(database)];
    await first.begin();
    await publish(first.client, topic, 'a', inGroup);
    await publish(second.client, topic, 'other', { message_group_id: 'other' });
    const [later, earlier] = await Promise.all([
      publish(second.client, topic, 'c', inGroup),
      second
        .untilBlocked()
        .then(() => publish(first.client, topic, 'b', inGroup).finally(first.commit)),
    ]);
    expect(BigInt(later.sequence_number ?? 0)).toBeGreaterThan(
      BigInt(earlier.sequence_number ?? 0),
    );
  });

  it('locks queues in one order, whether they are subscribed or dead-letter queues', async () => {
    const queues = [
      await createQueue(pool, fifoQueue),
      await createQueue(pool, fifoQueue),
    ] as const;
    const topics: string[] = [];
    for (const [subscribed, deadLetters] of [queues, [queues[1], queues[0]] as const]) {
      const topic = await createTopic(pool, fifoTopic);
      await select(pool, 'subscribe', topic, subscribed);
      await select(
        pool,
        'delete_queue',
        await subscribeNewQueue(pool, topic, redriveTo(deadLetters), fifoQueue),
      );
      topics.push(topic);
    }
    // Each publisher waits for its first queue. With different first queues, they would deadlock on release.
    const blocker = await openParty(database);
    await blocker.begin();
    for (const queue of queues) {
      await send(blocker.client, queue, 'x', { ...inGroup, message_deduplication_id: 'x' });
    }
    const publishers = await Promise.all(
      topics.map(async (topic) => ({ topic, ...(await openParty(database)) })),
    );
    await Promise.all([
      ...publishers.map(({ client, topic }) => publish(client, topic, topic, inGroup)),
      Promise.all(publishers.map((publisher) => publisher.untilBlocked())).then(blocker.rollback),
    ]);
    for (const queue of queues) {
      expect(await bodies(pool, queue)).toHaveLength(2);
    }
  });
});

describe('A failed delivery', () => {
  it.each([
    { reason: 'queue_missing', message: 'x', isRaw: true },
    { reason: 'too_large', message: 'x'.repeat(1_025), isRaw: true },
    { reason: 'too_many_attributes', message: 'x', message_attributes: elevenAttributes },
    { reason: 'invalid_characters', message: '\u0001\uffff' },
  ])(
    'raises or goes to the dead-letter queue: $reason',
    async ({ reason, message, isRaw, ...options }) => {
      const topic = await createTopic(pool);
      const healthy = await subscribeNewQueue(pool, topic, {});
      const queue = await subscribeNewQueue(pool, topic, raw, { MaximumMessageSize: 1_024 });
      if (reason === 'queue_missing') {
        await select(pool, 'delete_queue', queue);
      }
      await expect(publish(pool, topic, message, options)).rejects.toMatchObject({
        code: 'TQ106',
        message: expect.stringContaining(queue),
      });

      const deadLetters = await createQueue(pool);
      await select(pool, 'set_subscription_attributes', topic, queue, redriveTo(deadLetters));
      const { message_id } = await publish(pool, topic, message, options);
      const { body } = await receiveOne(pool, deadLetters);
      expect(isRaw ? body : JSON.parse(body).Message).toBe(message);
      expect(body).not.toContain('\uffff');
      expect(await bodies(pool, healthy)).toHaveLength(1);
      expect(await failuresOf(topic)).toMatchObject([
        { message_id, reason, queue_name: queue, dead_letter_queue_name: deadLetters },
      ]);
    },
  );

  it('measures the envelope of a message that cannot be delivered raw', async () => {
    const topic = await createTopic(pool);
    const deadLetters = await createQueue(pool, { MaximumMessageSize: 1_024 });
    await subscribeNewQueue(pool, topic, { ...raw, ...redriveTo(deadLetters) });
    const publishTooLarge = () =>
      publish(pool, topic, 'x'.repeat(800), { message_attributes: elevenAttributes });
    await expect(publishTooLarge()).rejects.toMatchObject({ code: 'TQ106' });
    await select(pool, 'set_queue_attributes', deadLetters, { MaximumMessageSize: 2_048 });
    await publishTooLarge();
    expect((await receiveOne(pool, deadLetters)).body.length).toBeGreaterThan(1_024);
  });

  it('measures the envelope exactly', async () => {
    const topic = await createTopic(pool);
    const queue = await subscribeNewQueue(pool, topic, {}, { MaximumMessageSize: 1_024 });
    await publish(pool, topic, 'x');
    const fitting = 'x'.repeat(1_025 - (await receiveOne(pool, queue)).body.length);
    await publish(pool, topic, fitting);
    await expect(publish(pool, topic, `${fitting}x`)).rejects.toThrow('too large');
  });

  it('is recorded for a server, which still delivers the rest', async () => {
    const topic = await createTopic(pool);
    const small = { MaximumMessageSize: 1_024 };
    const queue = await subscribeNewQueue(
      pool,
      topic,
      { ...raw, ...redriveTo(await createQueue(pool, small)) },
      small,
    );
    await pool.query(
      'select trunkline._publish(trunkline._require_topic($1, $2), $3, null, null, null, null, null, null, true)',
      [account, topic, ['x'.repeat(1_025), 'small']],
    );
    expect(await bodies(pool, queue)).toEqual(['small']);
    expect(await failuresOf(topic)).toMatchObject([
      { reason: 'too_large', dead_letter_queue_name: null },
    ]);
    const { rows } = await pool.query(
      'select * from trunkline.topic_overview where topic_name = $1',
      [topic],
    );
    expect(rows).toMatchObject([{ subscriptions: '1', failed_deliveries: '1' }]);
  });

  it('keeps a copy for each subscription that shares a FIFO dead-letter queue', async () => {
    const topic = await createTopic(pool, fifoTopic);
    const deadLetters = await createQueue(pool, fifoQueue);
    for (const form of [raw, {}]) {
      await select(
        pool,
        'delete_queue',
        await subscribeNewQueue(pool, topic, { ...form, ...redriveTo(deadLetters) }, fifoQueue),
      );
    }
    await publish(pool, topic, 'x', inGroup);
    expect(await bodies(pool, deadLetters)).toHaveLength(2);
  });

  it('is removed by maintenance when old or over the limit of its kind', async () => {
    await pool.query('truncate trunkline.delivery_failures');
    for (const [count, age, deadLetters] of [
      [10_005, '1 hour', 'dead'],
      [2, '13 days', null],
      [3, '15 days', null],
    ]) {
      await pool.query(
        `insert into trunkline.delivery_failures
        select now() - $2::interval, '', 't', gen_random_uuid(), '', 'q', gen_random_uuid(), 'too_large', $3
        from generate_series(1, $1)`,
        [count, age, deadLetters],
      );
    }
    await pool.query('call trunkline.run_maintenance()');
    const { rows } = await pool.query(
      'select count(*) from trunkline.failed_deliveries group by dead_letter_queue_name order by 1',
    );
    expect(rows).toEqual([{ count: '2' }, { count: '10000' }]);
  });
});

it('explains failed deliveries under plpgsql.extra_errors', async () => {
  const session = await openSession(database);
  await session.query(`set plpgsql.extra_errors = 'all'`);
  const topic = await createTopic(pool);
  await subscribeNewQueue(pool, topic);
  await subscribeNewQueue(pool, topic);
  const message_attributes = { ...Array(12).fill(text('x')) };
  await expect(publish(session, topic, 'x', { message_attributes })).rejects.toThrow('at most 10');
});
