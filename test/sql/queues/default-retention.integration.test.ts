import { randomUUID } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { Trunkline } from '../../../src/client/index.ts';
import { applyQueues } from '../../../src/entries/migrate/index.ts';
import { openConsole } from '../../admin/console/console-port.ts';
import { jsonClient } from '../../support/clients.ts';
import { runCli } from '../../support/command.ts';
import { useDatabase } from '../../support/database.ts';
import { useServer } from '../../support/server.ts';
import { openSession } from '../../support/sessions.ts';

/** The default retention of ten years, and how the SQS API treats a retention beyond its limit. */

const database = useDatabase();
const server = useServer(database);
const { pool, url } = database;
const trunkline = new Trunkline(pool);
const day = 86_400;
const tenYears = 3_650 * day;

async function retentionOf(queueName: string): Promise<number> {
  return Number((await trunkline.getQueueAttributes({ queueName })).MessageRetentionPeriod);
}

async function createQueue(attributes = {}, suffix = ''): Promise<string> {
  const queueName = randomUUID() + suffix;
  await trunkline.createQueue({ queueName, attributes });
  return queueName;
}

async function sendOld(queueName: string, days: number): Promise<void> {
  const { messageId } = await trunkline.sendMessage({
    queueName,
    messageBody: `${days}`,
    messageGroupId: 'group',
  });
  await pool.query(
    'update trunkline.messages set sent_at = sent_at - make_interval(days => $2) where message_id = $1',
    [messageId, days],
  );
}

function setOverSqs(QueueUrl: string, seconds: number): Promise<unknown> {
  const Attributes = { MessageRetentionPeriod: `${seconds}` };
  return jsonClient(server.url).setQueueAttributes({ QueueUrl, Attributes });
}

function createOverSqs(QueueName: string, seconds: number, more = {}): Promise<unknown> {
  const Attributes = { MessageRetentionPeriod: `${seconds}`, ...more };
  return jsonClient(server.url).createQueue({ QueueName, Attributes });
}

describe('a new queue', () => {
  it.each<[string, (name: string) => Promise<unknown>]>([
    ['SQL', (name) => pool.query('select trunkline.create_queue($1)', [name])],
    ['the library', (queueName) => trunkline.createQueue({ queueName })],
    ['a queues file', (name) => applyQueues(url, { queues: { [name]: {} } })],
    ['the command line', (name) => runCli(['create', name], { DATABASE_URL: url })],
    [
      'the console',
      async (QueueName) =>
        (await openConsole(database))('actions/CreateQueue', { body: { QueueName } }),
    ],
  ])('keeps messages for ten years if it is created through %s', async (_way, create) => {
    const name = randomUUID();
    await create(name);
    expect(await retentionOf(name)).toBe(tenYears);
  });

  it('has four days if the SQS API creates it, and keeps them when SQL finds it', async () => {
    await jsonClient(server.url).createQueue({ QueueName: 'from-sqs' });
    await trunkline.createQueue({ queueName: 'from-sqs' });
    expect(await retentionOf('from-sqs')).toBe(4 * day);
  });

  it("has an operator's limit that is below AWS's", async () => {
    const session = await openSession(database);
    await session.query(`begin;
      update trunkline.settings set retention_limit_seconds = ${7 * day};
      select trunkline.create_queue('limited')`);
    const { rows } = await session.query(
      `select message_retention_seconds as seconds from trunkline.queues where name = 'limited'`,
    );
    await session.query('rollback');
    expect(rows).toEqual([{ seconds: 7 * day }]);
  });
});

describe('SetQueueAttributes', () => {
  const refusal = {
    name: 'InvalidAttributeValue',
    message: expect.stringContaining('would delete messages'),
  };

  it('refuses to shorten a long retention if a reminder would expire before it is due', async () => {
    const queueName = await createQueue();
    await trunkline.sendMessage({ queueName, messageBody: 'a', delaySeconds: 5 * day });
    await expect(setOverSqs(queueName, 4 * day)).rejects.toMatchObject(refusal);
    expect(await retentionOf(queueName)).toBe(tenYears);
    await setOverSqs(queueName, 6 * day);
    expect(await retentionOf(queueName)).toBe(6 * day);
  });

  it.each([
    ['', {}],
    ['.fifo', { FifoQueue: true, ContentBasedDeduplication: true }],
  ])('refuses likewise for an old message in a queue%s, unlike SQL', async (suffix, fifo) => {
    const queueName = await createQueue(fifo, suffix);
    await sendOld(queueName, 0);
    await sendOld(queueName, 5);
    await expect(setOverSqs(queueName, 4 * day)).rejects.toMatchObject(refusal);
    await trunkline.setQueueAttributes({ queueName, attributes: { MessageRetentionPeriod: day } });
    expect(await retentionOf(queueName)).toBe(day);
  });

  it.each([
    { case: 'has expired already', retentionDays: 30, ageDays: 31 },
    { case: "is in a queue within AWS's limit", retentionDays: 14, ageDays: 5 },
  ])('shortens a retention if the old message $case', async ({ retentionDays, ageDays }) => {
    const queueName = await createQueue({ MessageRetentionPeriod: retentionDays * day });
    await sendOld(queueName, ageDays);
    await setOverSqs(queueName, 4 * day);
    expect(await retentionOf(queueName)).toBe(4 * day);
  });

  it('accepts the values that a queue has, but no others beyond its limits', async () => {
    const sqs = jsonClient(server.url);
    const QueueUrl = await createQueue({ DelaySeconds: day });
    const { Attributes } = await sqs.getQueueAttributes({
      QueueUrl,
      AttributeNames: ['MessageRetentionPeriod', 'DelaySeconds'],
    });
    await sqs.setQueueAttributes({
      QueueUrl,
      Attributes: { ...Attributes, VisibilityTimeout: '7' },
    });
    expect(await trunkline.getQueueAttributes({ queueName: QueueUrl })).toMatchObject({
      ...Attributes,
      VisibilityTimeout: '7',
    });
    await expect(setOverSqs(QueueUrl, tenYears - 1)).rejects.toMatchObject({
      name: 'InvalidAttributeValue',
    });
  });
});

describe('CreateQueue', () => {
  it('ignores a difference from a long retention, but no other', async () => {
    const queueName = await createQueue();
    await createOverSqs(queueName, 4 * day);
    await createOverSqs(queueName, tenYears);
    expect(await retentionOf(queueName)).toBe(tenYears);

    const exists = { name: 'QueueNameExists' };
    await expect(createOverSqs(queueName, day, { DelaySeconds: '1' })).rejects.toMatchObject(
      exists,
    );
    const short = await createQueue({ MessageRetentionPeriod: 14 * day });
    await expect(createOverSqs(short, day)).rejects.toMatchObject(exists);
    await expect(
      trunkline.createQueue({ queueName, attributes: { MessageRetentionPeriod: day } }),
    ).rejects.toMatchObject({ code: 'QueueNameExists' });
  });

  it('accepts ten years, so that a client can clone a queue, but no other long retention', async () => {
    await createOverSqs('clone', await retentionOf(await createQueue()));
    expect(await retentionOf('clone')).toBe(tenYears);
    for (const seconds of [14 * day + 1, tenYears - 1, tenYears + 1]) {
      await expect(createOverSqs('new', seconds)).rejects.toMatchObject({
        name: 'InvalidAttributeValue',
      });
    }
  });

  it('refuses ten years under a limit that an operator has lowered', async () => {
    const session = await openSession(database);
    await session.query('begin; update trunkline.settings set retention_limit_seconds = 604800');
    await expect(
      session.query(`select trunkline._create_queue('000000000000', 'new', $1)`, [
        { MessageRetentionPeriod: `${tenYears}` },
      ]),
    ).rejects.toMatchObject({ code: 'TQ011' });
    await session.query('rollback');
  });
});
