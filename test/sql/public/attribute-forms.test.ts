import { describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { openSession } from '../../support/sessions.ts';
import { call, createQueue } from '../../support/sql-api-calls.ts';

const database = useDatabase();
const { pool } = database;

const arn = (name: string, account = '000000000000') => `arn:aws:sqs:us-east-1:${account}:${name}`;

async function attributesOf(queue: string): Promise<Record<string, string>> {
  const { rows } = await pool.query('select trunkline.get_queue_attributes($1) as found', [queue]);
  return rows[0].found;
}

const set = (queue_name: string, attributes: object) =>
  call(pool, 'set_queue_attributes', { queue_name, attributes });

describe.each([
  ['an object', (policy: object) => policy],
  ['a string', JSON.stringify],
])('A queue name in a policy that is %s', (_, write) => {
  it.each([{}, { FifoQueue: true }])('stands for the dead-letter queue of %j', async (type) => {
    const [dead, other] = [await createQueue(pool, type), await createQueue(pool, type)];
    const to = (deadLetterTargetArn: string) => ({
      ...type,
      RedrivePolicy: write({ deadLetterTargetArn, maxReceiveCount: 3 }),
    });
    const queue_name = await createQueue(pool, to(dead));
    const policy = async () => JSON.parse((await attributesOf(queue_name)).RedrivePolicy ?? '');
    expect(await policy()).toEqual({ deadLetterTargetArn: arn(dead), maxReceiveCount: 3 });

    const createAgain = (target: string) =>
      call(pool, 'create_queue', { queue_name, attributes: to(target) });
    expect(await createAgain(dead)).toEqual([{ create_queue: false }]);
    expect(await createAgain(arn(dead))).toEqual([{ create_queue: false }]);
    await expect(createAgain(other)).rejects.toMatchObject({ code: 'TQ009' });

    await set(queue_name, to(other));
    expect(await policy()).toMatchObject({ deadLetterTargetArn: arn(other) });
    await expect(set(queue_name, to('missing'))).rejects.toThrow('target does not exist');
    await expect(set(queue_name, to(''))).rejects.toThrow('fully qualified ARN');
  });

  it('stands for an allowed source', async () => {
    const sourceQueueArns = ['first', arn('second')];
    const RedriveAllowPolicy = write({ redrivePermission: 'byQueue', sourceQueueArns });
    const dead = await createQueue(pool, { RedriveAllowPolicy });
    expect(JSON.parse((await attributesOf(dead)).RedriveAllowPolicy ?? '')).toEqual({
      redrivePermission: 'byQueue',
      sourceQueueArns: [arn('first'), arn('second')],
    });
  });

  it('stands for the dead-letter queue of a subscription', async () => {
    const [queue_name, dead, other] = await Promise.all([1, 2, 3].map(() => createQueue(pool)));
    const subscription = { topic_name: queue_name, queue_name };
    await call(pool, 'create_topic', { topic_name: queue_name });
    for (const [name, target] of [
      ['subscribe', dead],
      ['subscribe', dead],
      ['set_subscription_attributes', other],
    ] as const) {
      const attributes = { RedrivePolicy: write({ deadLetterTargetArn: target }) };
      await call(pool, name, { ...subscription, attributes });
      const { rows } = await pool.query(
        `select (attributes ->> 'RedrivePolicy')::jsonb as policy from trunkline.list_subscriptions($1)`,
        [queue_name],
      );
      expect(rows).toEqual([{ policy: { deadLetterTargetArn: arn(target ?? '') } }]);
    }
  });
});

it("resolves a name in the session's account", async () => {
  const session = await openSession(database);
  await session.query(`set trunkline.account_id = '111122223333'`);
  const RedrivePolicy = { deadLetterTargetArn: await createQueue(session), maxReceiveCount: 1 };
  const { rows } = await session.query(
    `select (trunkline.get_queue_attributes($1) ->> 'RedrivePolicy')::jsonb ->> 'deadLetterTargetArn' as arn`,
    [await createQueue(session, { RedrivePolicy })],
  );
  expect(rows).toEqual([{ arn: arn(RedrivePolicy.deadLetterTargetArn, '111122223333') }]);
});

it('stores a policy without names as it was written', async () => {
  const RedriveAllowPolicy = `{ "sourceQueueArns":["${arn('a')}"],  "redrivePermission":"byQueue" }`;
  const queue = await createQueue(pool, { RedriveAllowPolicy });
  expect(await attributesOf(queue)).toMatchObject({ RedriveAllowPolicy });
});

it('rounds up the attributes that are seconds, and no others', async () => {
  const given =
    '{"VisibilityTimeout": 60.0, "DelaySeconds": 0.2, "MessageRetentionPeriod": 8.64e4}';
  await call(pool, 'create_queue', { queue_name: 'fractions', attributes: given });
  expect(await attributesOf('fractions')).toMatchObject({
    VisibilityTimeout: '60',
    DelaySeconds: '1',
    MessageRetentionPeriod: '86400',
  });
  for (const wrong of [
    { DelaySeconds: -0.5 },
    { DelaySeconds: 64_800.5 },
    { MaximumMessageSize: 2e3 + 0.5 },
  ]) {
    await expect(set('fractions', wrong)).rejects.toMatchObject({ code: 'TQ011' });
  }
});
