import { sql as drizzleSql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { Kysely, PostgresDialect, sql } from 'kysely';
import { Pool, type PoolClient, type PoolConfig } from 'pg';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import {
  type DatabaseLike,
  DatabaseSource,
  fromDrizzle,
  type HandlerContext,
  type Message,
  ReceiptHandleExpiredError,
  Trunkline,
} from '../../../../src/client/index.ts';
import { startConsumer } from '../../../support/consuming.ts';
import { stricterLevels } from '../../../support/isolation.ts';
import { openSession } from '../../../support/sessions.ts';
import { useConsumedQueues } from '../consumed-queues.ts';

const { database, trunkline, openWithAttempts, sendToGroups, untilEmpty } = useConsumedQueues();

beforeAll(() => database.pool.query('create table effects (queue_name text, body text)'));

interface Driver {
  adapt(pool: Pool): DatabaseLike;
  query(transaction: never, text: string): PromiseLike<unknown>;
}

const drivers = {
  pg: { adapt: (pool) => pool, query: (client: PoolClient, text) => client.query(text) },
  Kysely: {
    adapt: (pool) => new Kysely({ dialect: new PostgresDialect({ pool }) }),
    query: (transaction: Kysely<unknown>, text) => sql.raw(text).execute(transaction),
  },
  Drizzle: {
    adapt: (pool) => fromDrizzle(drizzle(pool), drizzleSql),
    query: (transaction: ReturnType<typeof drizzle>, text) => transaction.execute(text),
  },
} satisfies Record<string, Driver>;

/** Each message has one attempt, so a rollback loses its effect for good. */
async function open(
  driver: Driver,
  {
    bodies = ['a'],
    isFifo = false,
    ...config
  }: { bodies?: string[]; isFifo?: boolean } & PoolConfig = {},
) {
  const queueName = await openWithAttempts(1, isFifo ? { FifoQueue: true } : {});
  await sendToGroups(queueName, bodies, 1);
  const pool = new Pool({ connectionString: database.url, ...config });
  onTestFinished(() => pool.end());
  const own = new Trunkline(driver.adapt(pool));
  return {
    queueName,
    own,
    options: {
      source: new DatabaseSource(own, queueName, { poolSize: pool.options.max }),
      maintenance: false,
    },
    write: (transaction: unknown, body: string) =>
      driver.query(transaction as never, `insert into effects values ('${queueName}', '${body}')`),
    /** A heartbeat may hold the message for a moment, so this tries again. */
    cancel: (transaction: unknown, { messageId }: Message) =>
      driver.query(
        transaction as never,
        `do $$ begin
          while (select outcome from trunkline.cancel_messages('${queueName}', array['${messageId}'])) = 'locked' loop
            perform pg_sleep(0.01);
          end loop;
        end $$`,
      ),
    async effects(): Promise<string[]> {
      await untilEmpty(queueName);
      const { rows } = await database.pool.query(
        'select body from effects where queue_name = $1 order by body',
        [queueName],
      );
      return rows.map(({ body }) => body);
    },
  };
}

/** Waits until a condition holds for the row of a message, as other sessions see it. */
async function untilTrue(condition: string, { messageId }: Message): Promise<void> {
  const query = `select from trunkline.messages where message_id = $1 and ${condition}`;
  await expect.poll(async () => (await database.pool.query(query, [messageId])).rowCount).toBe(1);
}

describe.each(Object.entries<Driver>(drivers))(
  'A handler that cancels itself on %s',
  (_, driver) => {
    it.each([
      { name: 'a standard queue' },
      { name: 'a FIFO queue', isFifo: true },
      { name: 'a pool of one', max: 1 },
      { name: 'serializable', options: '-c default_transaction_isolation=serializable' },
    ])('commits once with $name', async ({ name: _name, ...config }) => {
      const { options, write, cancel, effects } = await open(driver, {
        ...config,
        bodies: ['a', 'b'],
      });
      const { history, errors } = startConsumer({
        ...options,
        async transactionalHandler(message: Message, transaction: unknown) {
          await write(transaction, message.body);
          await cancel(transaction, message);
        },
      });
      expect(await effects()).toEqual(['a', 'b']);
      await expect
        .poll(() => history.toSorted())
        .toEqual(['deleted a', 'deleted b', 'handled a', 'handled b']);
      expect(errors).toEqual([]);
    });

    it.each([false, true])('commits its whole batch (FIFO: %s)', async (isFifo) => {
      const bodies = ['a', 'b', 'c'];
      const { options, write, cancel, effects } = await open(driver, { bodies, isFifo });
      startConsumer({
        ...options,
        async transactionalBatchHandler(messages: Message[], transaction: unknown) {
          await write(transaction, messages.map(({ body }) => body).join(''));
          for (const message of messages.filter(({ body }) => body !== 'b')) {
            await cancel(transaction, message);
          }
        },
      });
      expect(await effects()).toEqual(['abc']);
    });

    it("commits with a job's cancel", async () => {
      const { queueName, own, write, effects, options } = await open(driver);
      const job = own.defineJob(queueName, { transactionalHandler: async () => {} });
      const results: boolean[] = [];
      startConsumer({
        ...options,
        async transactionalHandler({ messageId }: Message, transaction: unknown) {
          await write(transaction, 'a');
          results.push(await job.cancel(messageId, transaction as never));
        },
      });
      expect([await effects(), results]).toEqual([['a'], [true]]);
    });

    it.each(stricterLevels)(
      'commits once if it sets %s and a heartbeat comes first',
      async (level) => {
        const { options, write, cancel, effects } = await open(driver);
        let runs = 0;
        startConsumer({
          ...options,
          heartbeatIntervalMs: 100,
          async transactionalHandler(message: Message, transaction: unknown) {
            await driver.query(transaction as never, `set transaction isolation level ${level}`);
            await write(transaction, 'a');
            if (++runs === 1) {
              const { rows } = await database.pool.query('select clock_timestamp()::text as now');
              await untilTrue(`visible_at > '${rows[0].now}'::timestamptz + '30 s'`, message);
            }
            await cancel(transaction, message);
          },
        });
        expect(await effects()).toEqual(['a']);
      },
    );
  },
);

it.each([
  { driver: 'pg', isFifo: true },
  { driver: 'Drizzle', isFifo: false },
] as const)(
  'does not abort a handler on $driver that runs past its visibility timeout after its own cancel',
  async ({ driver, isFifo }) => {
    const { options, write, cancel, effects } = await open(drivers[driver], { isFifo });
    startConsumer({
      ...options,
      visibilityTimeout: 2,
      heartbeatIntervalMs: 200,
      async transactionalHandler(message: Message, transaction: unknown, context: HandlerContext) {
        await cancel(transaction, message);
        await untilTrue('visible_at < clock_timestamp()', message);
        context.signal.throwIfAborted();
        await write(transaction, 'a');
      },
    });
    expect(await effects()).toEqual(['a']);
  },
);

it('aborts a handler at its visibility timeout if the open cancel is that of another transaction', async () => {
  const { options, write, cancel, effects } = await open(drivers.pg);
  const other = await openSession(database);
  await other.query('begin');
  const { saw } = startConsumer({
    ...options,
    visibilityTimeout: 1,
    async transactionalHandler(message: Message, transaction: unknown, context: HandlerContext) {
      await write(transaction, 'a');
      await cancel(other, message);
      await expect.poll(() => context.signal.aborted).toBe(true);
      await other.query('commit');
    },
  });
  await saw('stale a');
  expect(await effects()).toEqual([]);
});

it('rolls back a batch that cancels one of its messages while another transaction cancels another', async () => {
  const { queueName, options, write, cancel, effects } = await open(drivers.pg, {
    bodies: ['a', 'b'],
  });
  const { saw } = startConsumer({
    ...options,
    async transactionalBatchHandler(messages: Message[], transaction: unknown) {
      for (const message of messages) {
        await write(transaction, message.body);
        const request = { queueName, messageIds: [message.messageId] };
        await (message.body === 'a'
          ? cancel(transaction, message)
          : trunkline.cancelMessages(request));
      }
    },
  });
  await saw('stale b');
  expect(await effects()).toEqual(['a']);
});

it('rolls back a handler that cancels its message after another receive has taken it', async () => {
  const { options, queueName, write, cancel } = await open(drivers.pg);
  await trunkline.setQueueAttributes({ queueName, attributes: { RedrivePolicy: '' } });
  const [lost] = await trunkline.receiveMessages({ queueName, visibilityTimeout: 0 });
  await trunkline.receiveMessages({ queueName });
  const committed = options.source.deleteWith(lost as Message, async (transaction) => {
    await write(transaction, 'a');
    await cancel(transaction, lost as Message);
  });
  await expect(committed).rejects.toThrow(ReceiptHandleExpiredError);
});
