import { beforeEach, describe, expect, it } from 'vitest';
import { jsonClient } from '../../support/clients.ts';
import { useDatabase } from '../../support/database.ts';
import { useServer } from '../../support/server.ts';
import { retryLockFor, untilLockIsRetried } from '../../support/server-events.ts';
import { openSession } from '../../support/sessions.ts';

const database = useDatabase();
const server = useServer(database, { poolSize: 3 });

// Only a send to a busy group retries for long. A request that did so here would never be answered.
beforeEach(() => retryLockFor('messageGroup', Number.POSITIVE_INFINITY));

const retryable = {
  name: 'ServiceUnavailable',
  message: expect.stringContaining('changing this queue'),
  $metadata: { httpStatusCode: 503 },
};

type Sqs = ReturnType<typeof jsonClient>;

const changes: [string, (sqs: Sqs, QueueUrl: string) => Promise<unknown>][] = [
  [
    'SetQueueAttributes',
    (sqs, QueueUrl) => sqs.setQueueAttributes({ QueueUrl, Attributes: { DelaySeconds: '1' } }),
  ],
  ['TagQueue', (sqs, QueueUrl) => sqs.tagQueue({ QueueUrl, Tags: { a: '1' } })],
  ['UntagQueue', (sqs, QueueUrl) => sqs.untagQueue({ QueueUrl, TagKeys: ['a'] })],
  [
    'AddPermission',
    (sqs, QueueUrl) =>
      sqs.addPermission({
        QueueUrl,
        Label: 'a',
        AWSAccountIds: ['111122223333'],
        Actions: ['SendMessage'],
      }),
  ],
  ['PurgeQueue', (sqs, QueueUrl) => sqs.purgeQueue({ QueueUrl })],
  ['DeleteQueue', (sqs, QueueUrl) => sqs.deleteQueue({ QueueUrl })],
];

describe('A queue that an open transaction has changed', () => {
  it.each(changes)(
    'answers %s on a locked queue with a retryable error',
    async (action, change) => {
      const sqs = jsonClient(server.url);
      const { QueueUrl = '' } = await sqs.createQueue({ QueueName: `held-${action}` });
      const application = await openSession(database);
      await application.query('begin');
      await application.query(`select trunkline.set_queue_attributes($1, '{"DelaySeconds": 2}')`, [
        `held-${action}`,
      ]);
      await expect(change(sqs, QueueUrl)).rejects.toMatchObject(retryable);
      await application.query('rollback');
      await change(sqs, QueueUrl);
      sqs.destroy();
    },
  );

  it('finds a locked queue in CreateQueue at once', async () => {
    const sqs = jsonClient(server.url);
    const { QueueUrl } = await sqs.createQueue({ QueueName: 'held-found' });
    const application = await openSession(database);
    await application.query('begin');
    await application.query(
      `select trunkline.set_queue_attributes('held-found', '{"DelaySeconds": 2}')`,
    );
    expect(await sqs.createQueue({ QueueName: 'held-found' })).toMatchObject({ QueueUrl });
    await application.query('rollback');
    sqs.destroy();
  });

  it('answers CreateQueue on a locked queue with a retryable error', async () => {
    const sqs = jsonClient(server.url);
    const application = await openSession(database);
    await application.query('begin');
    await application.query(`select trunkline.create_queue('held-new')`);
    await expect(sqs.createQueue({ QueueName: 'held-new' })).rejects.toMatchObject(retryable);
    await application.query('rollback');
    await sqs.createQueue({ QueueName: 'held-new' });
    sqs.destroy();
  });

  it('delays no request of another queue for a locked queue', async () => {
    const sqs = jsonClient(server.url);
    const { QueueUrl: held } = await sqs.createQueue({ QueueName: 'held' });
    const { QueueUrl: other } = await sqs.createQueue({ QueueName: 'other' });
    const application = await openSession(database);
    await application.query('begin');
    await application.query(`select trunkline.purge_queue('held')`);
    retryLockFor('queue', Number.POSITIVE_INFINITY);
    const settings = Array.from({ length: 30 }, () =>
      sqs.setQueueAttributes({ QueueUrl: held, Attributes: { DelaySeconds: '1' } }),
    );
    const outcomes = Promise.allSettled(settings);
    await untilLockIsRetried('queue');
    for (let number = 0; number < 10; number += 1) {
      await sqs.sendMessage({ QueueUrl: other, MessageBody: 'x' });
    }
    await application.query('rollback');
    for (const outcome of await outcomes) {
      expect(outcome).toMatchObject({ status: 'fulfilled' });
    }
    sqs.destroy();
  });

  it('waits for a locked queue when its transaction ends at once', async () => {
    const sqs = jsonClient(server.url);
    const { QueueUrl } = await sqs.createQueue({ QueueName: 'purged' });
    const application = await openSession(database);
    await application.query('begin');
    await application.query(`select trunkline.purge_queue('purged')`);
    retryLockFor('queue', Number.POSITIVE_INFINITY);
    const setting = sqs.setQueueAttributes({ QueueUrl, Attributes: { DelaySeconds: '1' } });
    const set = expect(setting).resolves.toBeDefined();
    await untilLockIsRetried('queue');
    await application.query('commit');
    await set;
    sqs.destroy();
  });
});

it('fails no other change of a queue when one is refused', async () => {
  const sqs = jsonClient(server.url);
  const { QueueUrl } = await sqs.createQueue({ QueueName: 'changed' });
  const set = (DelaySeconds: string) =>
    sqs.setQueueAttributes({ QueueUrl, Attributes: { DelaySeconds } });
  const outcomes = await Promise.allSettled(['1', '-1', '2', '-1', '3'].map(set));
  expect(outcomes.map(({ status }) => status)).toEqual([
    'fulfilled',
    'rejected',
    'fulfilled',
    'rejected',
    'fulfilled',
  ]);
  sqs.destroy();
});
