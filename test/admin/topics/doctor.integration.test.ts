import { beforeEach, expect, it } from 'vitest';
import { examineOne, joinFindings } from '../../../src/admin/doctor/several-databases.ts';
import { readConfig } from '../../../src/config/config.ts';
import { rootKey } from '../../access/access-keys.ts';
import {
  createTopic,
  fifoQueue,
  fifoTopic,
  raw,
  select,
  subscribeNewQueue,
} from '../../sql/topics/topic-calls.ts';
import { useDatabase } from '../../support/database.ts';
import { createEvents } from './events.ts';

const { pool, url } = useDatabase();
const other = useDatabase();

beforeEach(async () => {
  await pool.query('select trunkline.delete_topic(name) from trunkline.list_topics() as name');
});

async function check(environment = {}): Promise<string> {
  const config = readConfig({ DATABASE_URL: url, ...environment });
  const { findings } = await examineOne(undefined, { config, pool });
  return findings
    .filter(({ about }) => about === 'subscriptions')
    .map(({ level, text }) => `${level}: ${text}`)
    .join('\n');
}

it('reports subscriptions whose queue is missing', async () => {
  await createEvents(pool);
  expect(await check()).toMatch(
    /^problem: .*events → mail \(queue_missing\); \d+\/events → search/,
  );
});

it("reports an anonymous subscription under a root key only if its queue's policy denies it", async () => {
  const withRootKey = {
    TRUNKLINE_ROOT_ACCESS_KEY_ID: rootKey.accessKeyId,
    TRUNKLINE_ROOT_SECRET_ACCESS_KEY: rootKey.secretAccessKey,
  };
  const queue = await subscribeNewQueue(pool, await createTopic(pool));
  await pool.query(`update trunkline.subscriptions set authority = 'open'`);
  expect(await check(withRootKey)).toMatch(/^ok/);
  const Statement = { Effect: 'Deny', Principal: '*', Action: 'sqs:SendMessage' };
  await select(pool, 'set_queue_attributes', queue, { Policy: JSON.stringify({ Statement }) });
  expect(await check()).toMatch(/^ok/);
  expect(await check(withRootKey)).toMatch(/^problem: .*\(access_denied\)/);
});

it('reports FIFO queues that deduplicate more widely than their topics', async () => {
  const topic = await createTopic(pool, { ...fifoTopic, FifoThroughputScope: 'MessageGroup' });
  const queue = await subscribeNewQueue(pool, topic, raw, fifoQueue);
  expect(await check()).toMatch(/^notice: .*DeduplicationScope/);
  await select(pool, 'set_queue_attributes', queue, { DeduplicationScope: 'messageGroup' });
  expect(await check()).toMatch(/^ok/);
  await select(pool, 'subscribe', await createTopic(pool, fifoTopic), queue);
  expect(await check()).toMatch(/^notice: .*share a FIFO queue/);
});

it('reports a topic that exists in two databases', async () => {
  await select(pool, 'create_topic', 'twice');
  await select(other.pool, 'create_topic', 'twice');
  const config = readConfig({ DATABASE_URL: url });
  const findings = joinFindings([
    await examineOne('main', { config, pool }),
    await examineOne('shop', { config, pool: other.pool }),
  ]);
  expect(findings).toContainEqual({
    level: 'problem',
    about: 'names of topics',
    text: expect.stringContaining('twice (main, shop)'),
  });
});
