import { describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { openSessionAs } from '../../support/sessions.ts';
import { call, createQueue } from '../../support/sql-api-calls.ts';
import { temporaryRole } from '../access/temporary-role.ts';
import {
  account,
  bodies,
  createTopic,
  publish,
  queueArn,
  raw,
  redriveTo,
  select,
  subscribeNewQueue,
  topicArn,
} from './topic-calls.ts';

const database = useDatabase();
const { pool } = database;

const forbidden = { code: '42501' };

async function roleWith(pattern: string, ...privileges: string[]) {
  const role = await temporaryRole(pool);
  await select(pool, 'grant_topics', role, pattern, privileges);
  return { role, session: await openSessionAs(database, role) };
}

async function setPolicy(queue: string, topic: string, Effect = 'Allow'): Promise<void> {
  const Statement = {
    Effect,
    Principal: { Service: 'sns.amazonaws.com' },
    Action: 'sqs:SendMessage',
    Resource: queueArn(queue),
    Condition: { ArnEquals: { 'aws:SourceArn': topicArn(topic) } },
  };
  await select(pool, 'set_queue_attributes', queue, { Policy: JSON.stringify({ Statement }) });
}

const subscribeOverHttp = (topic: string, queue: string, authority: 'policy' | 'open') =>
  select(pool, '_subscribe', account, topic, queueArn(queue), raw, authority, null);

const expectDenied = (topic: string) =>
  expect(publish(pool, topic, 'denied')).rejects.toThrow('access is denied');

describe('Topic privileges', () => {
  it('are split between the built-in roles', async () => {
    const admin = await openSessionAs(database, 'trunkline_admin');
    const application = await openSessionAs(database, 'trunkline_messages');
    const reporter = await openSessionAs(database, 'trunkline_report');
    const topic = await createTopic(admin);
    const queue = await subscribeNewQueue(admin, topic);
    await publish(application, topic, 'x');
    expect(await bodies(application, queue)).toEqual(['x']);
    await expect(publish(admin, topic, 'x')).rejects.toMatchObject(forbidden);
    await expect(createTopic(application)).rejects.toMatchObject(forbidden);
    const { rows } = await reporter.query(
      'select * from trunkline.topic_subscriptions where topic_name = $1',
      [topic],
    );
    expect(rows).toMatchObject([{ queue_name: queue, status: 'active' }]);
    await application.query(`set trunkline.account_id = '111111111111'`);
    await expect(publish(application, topic, 'x')).rejects.toMatchObject(forbidden);
  });

  it('follow the pattern until they are revoked, independently of queue grants', async () => {
    const [topic, other] = [await createTopic(pool), await createTopic(pool)];
    const queue = await subscribeNewQueue(pool, topic);
    const { role, session } = await roleWith(`${topic.slice(0, 20)}*`, 'publish', 'manage');
    await select(pool, 'grant_queues', role);
    await select(pool, 'revoke_queues', role);
    await publish(session, topic, 'x');
    expect(await bodies(pool, queue)).toEqual(['x']);
    expect(await select(session, 'list_topics')).toBe(topic);
    await expect(publish(session, other, 'x')).rejects.toMatchObject(forbidden);
    await expect(publish(session, 'missing', 'x')).rejects.toMatchObject(forbidden);
    await expect(select(session, 'grant_topics', role)).rejects.toMatchObject(forbidden);
    expect(await call(session, 'list_topic_grants', {})).toEqual([]);
    expect(await call(pool, 'list_topic_grants', {})).toContainEqual(
      expect.objectContaining({ role_name: role, privileges: ['manage', 'publish'] }),
    );
    expect(await select(pool, 'revoke_topics', role)).toBe('1');
    await expect(publish(session, topic, 'x')).rejects.toMatchObject(forbidden);
  });

  it('allow publish_indirect only through a security definer function', async () => {
    const topic = await createTopic(pool);
    const queue = await subscribeNewQueue(pool, topic);
    const { role, session } = await roleWith(topic, 'publish_indirect');
    await pool.query(
      `create function public.announce() returns void language sql security definer
      as $$ select trunkline.publish('${topic}', 'indirect') $$`,
    );
    await session.query('select public.announce()');
    await select(pool, 'grant_topics', role, 'another');
    await expect(publish(session, topic, 'direct')).rejects.toMatchObject(forbidden);
    expect(await bodies(pool, queue)).toEqual(['indirect']);
  });

  it('keep one subscriber from changing the subscription of another', async () => {
    const topic = await createTopic(pool);
    const queue = await subscribeNewQueue(pool, topic);
    const { session } = await roleWith(topic, 'subscribe');
    await expect(select(session, 'unsubscribe', topic, queue)).rejects.toMatchObject(forbidden);
    await expect(
      select(session, 'set_subscription_attributes', topic, queue, raw),
    ).rejects.toMatchObject(forbidden);
  });
});

describe("A queue's consent", () => {
  it('lasts as long as the grant of the role that subscribed it', async () => {
    const [topic, queue, other] = [
      await createTopic(pool),
      await createQueue(pool),
      await createQueue(pool),
    ];
    const { role, session } = await roleWith(topic, 'manage');
    await expect(select(session, 'subscribe', topic, queue)).rejects.toMatchObject(forbidden);
    await select(pool, 'grant_queues', role, queue, ['send']);
    await expect(
      select(session, 'subscribe', topic, queue, redriveTo(other)),
    ).rejects.toMatchObject(forbidden);
    await select(session, 'subscribe', topic, queue, raw);
    await publish(pool, topic, 'granted');
    await select(pool, 'revoke_queues', role);
    await expectDenied(topic);
    await select(pool, 'subscribe', topic, queue);
    await publish(pool, topic, 'repaired');
    expect(await bodies(pool, queue)).toEqual(['granted', 'repaired']);
  });

  it('follows the current policy for a subscription made with an access key', async () => {
    const [topic, queue] = [await createTopic(pool), await createQueue(pool)];
    await subscribeOverHttp(topic, queue, 'policy');
    await expectDenied(topic);
    await setPolicy(queue, topic);
    await publish(pool, topic, 'allowed');
    await setPolicy(queue, 'another');
    await expectDenied(topic);
    expect(await bodies(pool, queue)).toEqual(['allowed']);

    await setPolicy(queue, topic);
    await select(pool, 'delete_queue', queue);
    await select(pool, 'create_queue', queue);
    await expectDenied(topic);
  });

  it('is needed separately for the dead-letter queue, and a Deny overrides the owner', async () => {
    const [topic, deadLetters] = [await createTopic(pool), await createQueue(pool)];
    const queue = await subscribeNewQueue(pool, topic);
    const id = await subscribeOverHttp(topic, queue, 'policy');
    await publish(pool, topic, 'still by the authority of the owner');
    await select(pool, '_set_subscription_attributes', id, redriveTo(deadLetters), 'policy');
    await select(pool, 'subscribe', topic, queue, raw);
    await setPolicy(queue, topic, 'Deny');
    await expectDenied(topic);
    await setPolicy(deadLetters, topic);
    await publish(pool, topic, 'dead');
    expect(await bodies(pool, deadLetters)).toEqual(['dead']);
  });

  it('is implied without access keys, and outlasts the first one unless a policy denies it', async () => {
    const [topic, queue, dead] = [
      await createTopic(pool),
      await createQueue(pool),
      await createQueue(pool),
    ];
    const id = await subscribeOverHttp(topic, queue, 'open');
    await setPolicy(queue, topic, 'Deny');
    await publish(pool, topic, 'open');
    await pool.query(
      `insert into trunkline.access_keys values ('id', '', '', '', '{}', true, now())`,
    );
    await expectDenied(topic);
    await select(pool, '_set_subscription_attributes', id, redriveTo(dead), 'open');
    await publish(pool, topic, 'dead');
    await setPolicy(queue, 'another-topic');
    await publish(pool, topic, 'with a key');
    await select(pool, 'set_queue_attributes', queue, { Policy: '' });
    await subscribeOverHttp(topic, queue, 'policy');
    await publish(pool, topic, 'subscribed again');
    expect(await bodies(pool, queue)).toEqual(['open', 'with a key', 'subscribed again']);
    expect(await bodies(pool, dead)).toEqual(['dead']);
  });
});

it("extends an administrator's authority neither to other subscriptions nor past a Deny", async () => {
  const topic = await createTopic(pool);
  const own = await subscribeNewQueue(await openSessionAs(database, 'trunkline_admin'), topic);
  const other = await createQueue(pool);
  await subscribeOverHttp(topic, other, 'policy');
  await expectDenied(topic);
  await setPolicy(other, topic);
  await publish(pool, topic, 'allowed');
  await setPolicy(own, topic, 'Deny');
  await expectDenied(topic);
});
