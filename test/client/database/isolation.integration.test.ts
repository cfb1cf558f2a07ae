import { Client, Pool } from 'pg';
import { beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { DatabaseSource, Trunkline } from '../../../src/client/index.ts';
import { startConsumer } from '../../support/consuming.ts';
import { useDatabase } from '../../support/database.ts';
import { stricterLevels } from '../../support/isolation.ts';
import { program, usePgBouncer } from '../../support/pgbouncer-process.ts';
import { receive } from '../../support/plain-requests.ts';
import { prerequisite } from '../../support/prerequisites.ts';
import { isRunnable } from '../../support/programs.ts';
import { openServer } from '../../support/server.ts';

const hasPgBouncer = prerequisite('PgBouncer', isRunnable(program, '--version'));

/** Returns a FIFO queue with an exhausted message in front of a good one. */
async function createBlockedQueue(trunkline: Trunkline<Pool>, name: string): Promise<string> {
  const queueName = `${name}.fifo`;
  const attributes = { FifoQueue: true, ContentBasedDeduplication: true };
  await trunkline.createQueue({ queueName: `dead-${queueName}`, attributes });
  const deadLetterTargetArn = `arn:aws:sqs:us-east-1:000000000000:dead-${queueName}`;
  const RedrivePolicy = { deadLetterTargetArn, maxReceiveCount: 1 };
  await trunkline.createQueue({ queueName, attributes: { ...attributes, RedrivePolicy } });
  const entries = ['bad', 'good'].map((messageBody) => ({ messageBody, messageGroupId: 'group' }));
  await trunkline.sendMessageBatch({ queueName, entries });
  await trunkline.receiveMessages({ queueName, visibilityTimeout: 0 });
  return queueName;
}

function openPool(connectionString: string, options?: string): Pool {
  const pool = new Pool({ connectionString, options });
  onTestFinished(() => pool.end());
  return pool;
}

describe.each(stricterLevels)('When the database defaults to %s', (level) => {
  const database = useDatabase();

  beforeAll(async () => {
    const name = new URL(database.url).pathname.slice(1);
    await database.pool.query(
      `alter database ${name} set default_transaction_isolation = '${level}'`,
    );
  });

  it('a consumer with only the message role dead-letters without maintenance', async () => {
    const queueName = await createBlockedQueue(new Trunkline(openPool(database.url)), 'consumed');
    const pool = new Pool({
      connectionString: database.url,
      options: '-c role=trunkline_messages',
    });
    const levels: unknown[] = [];
    const { consumer, errors, saw } = startConsumer({
      source: new DatabaseSource(new Trunkline(pool), queueName),
      maintenance: false,
      async transactionalHandler(_message, client) {
        levels.push(...(await client.query('show transaction_isolation')).rows);
      },
    });
    await saw('deleted good');
    await consumer.stop();
    await pool.end();
    expect({ errors, levels }).toEqual({ errors: [], levels: [{ transaction_isolation: level }] });
  });

  it('a client that may be in a transaction keeps that transaction and its level', async () => {
    const queueName = await createBlockedQueue(new Trunkline(openPool(database.url)), 'client');
    const client = new Client({ connectionString: database.url });
    await client.connect();
    onTestFinished(() => client.end());
    const trunkline = new Trunkline(client);
    await client.query('begin');
    await trunkline.sendMessage({ queueName, messageBody: 'undone', messageGroupId: 'other' });
    expect(await trunkline.receiveMessages({ queueName })).toEqual([]);
    await client.query('rollback');
    const received = await trunkline.receiveMessages({ queueName, maxNumberOfMessages: 10 });
    expect(received).toMatchObject([{ body: 'good' }]);
  });

  it('concurrent receives and deletes never fail to serialize', async () => {
    const trunkline = new Trunkline(openPool(database.url));
    const queueName = 'busy';
    await trunkline.createQueue({ queueName });
    const entries = Array.from({ length: 60 }, () => ({ messageBody: 'message' }));
    await trunkline.sendMessageBatch({ queueName, entries });
    const deleted = await Promise.all(
      entries.map(async () => {
        const [message] = await trunkline.receiveMessages({ queueName, visibilityTimeout: 600 });
        return message && (await trunkline.deleteMessageOrIgnore({ queueName, ...message }));
      }),
    );
    expect(deleted).toEqual(entries.map(() => true));
  });

  describe.skipIf(!hasPgBouncer)('behind PgBouncer', () => {
    const bouncer = usePgBouncer(database);

    it('the library and a server dead-letter, and the server finishes the receives of others', async () => {
      const pool = openPool(bouncer.url);
      const trunkline = new Trunkline(pool);
      const overSql = await createBlockedQueue(trunkline, 'sql');
      const overHttp = await createBlockedQueue(trunkline, 'http');
      const queueName = await createBlockedQueue(trunkline, 'library');
      expect(await trunkline.receiveMessages({ queueName })).toMatchObject([{ body: 'good' }]);

      const server = await openServer(bouncer.url);
      onTestFinished(() => server.close());
      const receiveInSql = async () =>
        (await pool.query('select body from trunkline.receive_message($1)', [overSql])).rows;
      expect(await receiveInSql()).toEqual([]);
      const received = await receive(server.url, `${server.url}/000000000000/${overHttp}`);
      expect(received).toMatchObject([{ Body: 'good' }]);
      await expect.poll(receiveInSql).toEqual([{ body: 'good' }]);
    });
  });
});

describe('Under read committed', () => {
  const database = useDatabase();

  it('each call of the library is one statement', async () => {
    const pool = openPool(database.url);
    const query = vi.spyOn(pool, 'query');
    const trunkline = new Trunkline(pool);
    await trunkline.createQueue({ queueName: 'plain' });
    await trunkline.receiveMessages({ queueName: 'plain' });
    expect(query).toHaveBeenCalledTimes(2);
  });
});
