import { expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { createTopic, publish, select, subscribeNewQueue, topicArn } from './topic-calls.ts';

const { pool } = useDatabase();

it('rejects SNS-style arguments instead of silently removing nothing', async () => {
  const topic = await createTopic(pool);
  const queue = await subscribeNewQueue(pool, topic);
  const arn = await select(pool, 'subscribe', topic, queue);
  for (const wrong of [arn, `http://localhost/000000000000/${queue}`, null]) {
    await expect(select(pool, 'unsubscribe', topic, wrong)).rejects.toThrow(
      'name or ARN of a queue',
    );
  }
  for (const wrong of [topicArn(topic), null]) {
    await expect(select(pool, 'delete_topic', wrong)).rejects.toThrow('name of a topic');
  }
  expect(await select(pool, 'unsubscribe', topic, queue)).toBe(true);
});

it('shows the form of a message attribute', async () => {
  await expect(
    publish(pool, await createTopic(pool), 'a', { message_attributes: { kind: 'a' } }),
  ).rejects.toMatchObject({ code: 'TQ103', hint: expect.stringContaining('"DataType"') });
});

it('names the subscription attributes when given a bare filter', async () => {
  await expect(subscribeNewQueue(pool, await createTopic(pool), { kind: ['a'] })).rejects.toThrow(
    'FilterPolicy',
  );
});

it.each(['text', 'json', 'jsonb'])('tests a filter on a %s message', async (type) => {
  const { rows } = await pool.query(`
    select trunkline.matches_filter_policy('{"a": [1]}', body::${type}, null, 'MessageBody') as matches
    from unnest(array['{"a": 1}', '{"a": 2}']) as body`);
  expect(rows).toEqual([{ matches: true }, { matches: false }]);
});
