import { beforeAll, expect, it } from 'vitest';
import { writeMetrics } from '../../../src/admin/metrics/metric.ts';
import { topicMetrics } from '../../../src/admin/topics/topic-metrics.ts';
import { StatementRunner } from '../../../src/postgres/statements/statement.ts';
import {
  encryptionKey,
  otherAccount,
  policyOf,
  rootKey,
  TestKeys,
} from '../../access/access-keys.ts';
import { useDatabase } from '../../support/database.ts';
import { openConsole } from '../console/console-port.ts';
import { createEvents } from './events.ts';

const database = useDatabase();
beforeAll(() => createEvents(database.pool));

it('lists topics, subscriptions and failed deliveries, problems first', async () => {
  const call = await openConsole(database);
  expect((await call('topics')).body.topics).toMatchObject([
    { topicName: 'events', subscriptions: 3, failedDeliveries: 2 },
    { topicName: 'audit', subscriptions: 0, lastFailedAt: null },
  ]);
  expect((await call('topics?prefix=au')).body.topics).toHaveLength(1);
  expect((await call('topics?prefix=%00')).status).toBe(400);
  expect((await call('topics/details?name=events')).body).toMatchObject({
    subscriptions: [
      { queueName: 'mail', status: 'queue_missing' },
      { queueName: 'search', deadLetterQueueName: 'undelivered' },
      { queueName: 'billing', status: 'active', filterPolicy: '{"type": ["placed"]}' },
    ],
    failedDeliveries: [{ reason: 'queue_missing' }, { reason: 'queue_missing' }],
  });
  expect((await call(`topics/details?name=${'x'.repeat(256)}`)).status).toBe(404);
});

it('tests filters in a read-only console, and rejects invalid input', async () => {
  const call = await openConsole(database, { console: 'read-only' });
  const sample = {
    filterPolicy: '{"a": [1]}',
    filterPolicyScope: 'MessageBody',
    message: '{"a": 1}',
  };
  const test = (changes: object) => call('topics/test-filter', { body: { ...sample, ...changes } });
  expect((await test({})).body).toEqual({ matches: true });
  expect((await test({ message: 'text' })).body).toEqual({ matches: false });
  for (const invalid of [
    { filterPolicy: '{' },
    { filterPolicy: '{"a": 1}' },
    { filterPolicy: '{"a": ["\\u0000"]}' },
    { filterPolicyScope: 'Subject' },
    { message: '\0' },
    { messageAttributes: { a: { DataType: 'Number', StringValue: 'x' } } },
    { messageAttributes: { a: { DataType: 'String', StringValue: '\ud800' } } },
  ]) {
    expect.soft((await test(invalid)).status, JSON.stringify(invalid)).toBe(400);
  }
});

it('shows only the topics that a key may see', async () => {
  const call = await openConsole(database, {
    access: { rootKey, encryptionKeys: [encryptionKey], isOpenWithoutKeys: false },
  });
  async function signIn(Resource: string, options = {}) {
    const key = await new TestKeys(database).issue(
      policyOf({ Action: 'sns:*', Resource }),
      options,
    );
    return {
      headers: { authorization: `Basic ${btoa(`${key.accessKeyId}:${key.secretAccessKey}`)}` },
    };
  }
  const auditor = await signIn('arn:aws:sns:*:*:audit');
  const stranger = await signIn('*', { accountId: otherAccount });
  expect((await call('topics')).status).toBe(401);
  expect(
    (await call('topics/test-filter', { body: { filterPolicy: '{}', message: 'a' } })).status,
  ).toBe(401);
  expect((await call('topics', auditor)).body.topics).toMatchObject([{ topicName: 'audit' }]);
  expect((await call('topics/details?name=audit', auditor)).status).toBe(200);
  expect((await call('topics/details?name=events', auditor)).status).toBe(403);
  expect((await call('topics', stranger)).body.topics).toEqual([]);
  expect((await call('topics/details?name=events', stranger)).status).toBe(404);
});

it('exports the failed deliveries of the last hour, dropped ones first', async () => {
  const scrape = async (limit: number) =>
    (await writeMetrics(await topicMetrics(new StatementRunner(database.pool), limit)())).match(
      /^trunkline.*/gm,
    );
  const series = (outcome: string) =>
    `trunkline_topic_failed_deliveries{account="000000000000",topic="events",reason="queue_missing",outcome="${outcome}"} 1`;
  expect(await scrape(10)).toEqual([series('dropped'), series('dead_lettered')]);
  expect(await scrape(1)).toEqual([series('dropped')]);
  await database.pool.query(
    `update trunkline.delivery_failures set failed_at = failed_at - interval '1 hour'`,
  );
  expect(await scrape(10)).toBeNull();
});
