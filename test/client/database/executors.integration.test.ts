import { QueryTypes } from 'sequelize';
import { beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { databaseOf } from '../../../src/client/database/database.ts';
import { fromPrisma, type TransactionLike, Trunkline } from '../../../src/client/index.ts';
import { waitersOf } from '../../../src/client/watcher/waiters.ts';
import { describeError } from '../../../src/core/errors/describe-error.ts';
import { nativeTransactionOf } from '../../../src/core/pools/identity.ts';
import { useDatabase } from '../../support/database.ts';
import { useCurrentClients } from './client-versions.ts';

const database = useDatabase();
const clients = useCurrentClients(database);
const { native: drizzlePg } = clients.Drizzle;
const { native: postgresJs } = clients['postgres.js'];
const { native: knex } = clients.Knex;
const { native: prisma } = clients.Prisma;
const { native: sequelize } = clients.Sequelize;
const { native: typeOrm } = clients.TypeORM;
const { native: mikroOrm } = clients.MikroORM;

type Work = (
  transaction: TransactionLike,
  insert: (name: string) => Promise<unknown>,
) => Promise<void>;

const executors = Object.entries(clients).map(([name, { trunkline, adapt, begin, query }]) => ({
  name,
  trunkline,
  adapt,
  inTransaction: (work: Work) =>
    begin((own) =>
      work(adapt(own), (value) => query(own, 'insert into effects values ($1)', [value])),
    ),
}));

beforeAll(async () => {
  await database.pool.query(
    `create table effects (
      name text,
      constraint is_short check (length(name) < 1000)
    );
    create unique index one_address on effects (name) where name like '%@%'`,
  );
  await new Trunkline(database.pool).createQueue({ queueName: 'standard' });
  await new Trunkline(database.pool).createQueue({
    queueName: 'ordered.fifo',
    attributes: { FifoQueue: true },
  });
});

describe.each(executors)('The executor $name', ({ name, trunkline, adapt, inTransaction }) => {
  const queueName = 'standard';

  it('is an unknown option of a request, with advice if it is a transaction', async () => {
    const callWith = (db: object) => trunkline.listQueueTags({ queueName, ...{ db } });
    await expect(callWith(databaseOf(trunkline))).rejects.toThrow('no option db');
    await expect(callWith(nativeTransactionOf(databaseOf(trunkline)))).rejects.toThrow(
      'no option db',
    );
    await inTransaction(async (transaction) => {
      await expect(callWith(transaction)).rejects.toThrow('second argument');
      await expect(callWith(nativeTransactionOf(transaction))).rejects.toThrow('second argument');
    });
  });

  it("has errors whose description begins with the database's, without the parameters", async () => {
    const address = "O'Brien - someone@example.com";
    for (const [value, constraint] of [
      [address, 'one_address'],
      [address.repeat(100), 'is_short'],
    ] as const) {
      const description = await inTransaction(async (_, insert) => {
        await insert(value);
        await insert(value);
      }).catch(describeError);
      expect(description).toMatch(new RegExp(`^.{0,190}${constraint}`));
      expect(description).not.toMatch(/someone|insert into/);
    }
  });

  it('is woken by a commit', async () => {
    const watched = `watched-${name.replaceAll(/\W/g, '')}`;
    await trunkline.createQueue({ queueName: watched });
    const waiters = waitersOf(databaseOf(trunkline));
    const wake = vi.fn();
    const leave = waiters?.join(watched, wake);
    onTestFinished(() => leave?.());
    waiters?.watch();
    await database.pool.query(`select trunkline.send_message($1, 'hello')`, [watched]);
    await expect.poll(() => wake).toHaveBeenCalled();
    await trunkline.deleteQueue({ queueName: watched });
  });

  it("is woken at once after the library's own transaction", async () => {
    const own = `own-${name.replaceAll(/\W/g, '')}`;
    await trunkline.createQueue({ queueName: own });
    const wake = vi.fn();
    const leave = waitersOf(databaseOf(trunkline))?.join(own, wake);
    onTestFinished(() => leave?.());
    await trunkline.transaction((transaction) =>
      trunkline.sendMessage({ queueName: own, messageBody: 'hello' }, adapt(transaction as never)),
    );
    expect(wake).toHaveBeenCalled();
    await trunkline.deleteQueue({ queueName: own });
  });

  it('takes its own kind of transaction without an adapter', async () => {
    const own = `raw-${name.replaceAll(/\W/g, '')}`;
    const queue = { queueName: own };
    const rolledBack = inTransaction(async (wrapped) => {
      const raw = nativeTransactionOf(wrapped) as never;
      await trunkline.createQueue(queue, raw);
      await trunkline.createTopic({ topicName: own }, raw);
      await trunkline.subscribe({ ...queue, topicName: own }, raw);
      await trunkline.publish({ topicName: own, message: 'published' }, raw);
      await trunkline.sendMessage({ ...queue, messageBody: 'sent' }, raw);
      await trunkline.sendKeyedMessage({ ...queue, messageKey: 'a', messageBody: 'keyed' }, raw);
      const schedule = { ...queue, scheduleName: own, cron: '0 0 * * *', messageBody: 'run' };
      await trunkline.createSchedule(schedule, raw);
      expect((await trunkline.searchMessages(queue, raw).next()).done).toBe(false);
      await expect(
        trunkline.receiveMessages({ ...queue, waitTimeSeconds: 1 }, raw),
      ).rejects.toThrow('must be 0 in a transaction');
      const received = await trunkline.receiveMessages({ ...queue, maxNumberOfMessages: 10 }, raw);
      expect(received).toHaveLength(3);
      throw new Error('Rolled back.');
    });
    await expect(rolledBack).rejects.toThrow('Rolled back.');
    expect(await trunkline.listQueues({ queueNamePrefix: own })).toEqual([]);
    expect(await trunkline.listTopics()).toEqual([]);
    expect(await trunkline.listSchedules()).toEqual([]);

    await trunkline.createQueue(queue);
    const wake = vi.fn();
    const leave = waitersOf(databaseOf(trunkline))?.join(own, wake);
    onTestFinished(() => leave?.());
    await trunkline.transaction(async (transaction) => {
      await trunkline.sendMessage({ ...queue, messageBody: 'hello' }, transaction);
      expect(wake).not.toHaveBeenCalled();
    });
    expect(wake).toHaveBeenCalled();
    await trunkline.deleteQueue(queue);
  });

  it('takes its own client in place of a transaction, but no other client', async () => {
    const client = name === 'MikroORM' ? mikroOrm : nativeTransactionOf(databaseOf(trunkline));
    expect(await trunkline.listQueues({}, client as never)).toContain(queueName);
    await expect(
      trunkline.listQueues({}, (name === 'Knex' ? typeOrm : knex) as never),
    ).rejects.toThrow('in its adapter');
    await expect(trunkline.listQueues({}, { delaySeconds: 1 } as never)).rejects.toThrow(
      'options go in the first',
    );
    await database.pool.query(`select trunkline.create_queue('from-pg')`);
    await new Trunkline(database.pool).transaction((transaction) =>
      trunkline.deleteQueue({ queueName: 'from-pg' }, transaction),
    );
  });

  it('sends and cancels a job in its own kind of transaction, without an adapter', async () => {
    const job = trunkline.defineJob(`job-${name.replaceAll(/\W/g, '')}`, { handler() {} });
    await trunkline.createQueue({ queueName: job });
    let [kept, undone] = ['', ''];
    await inTransaction(async (wrapped) => {
      const raw = nativeTransactionOf(wrapped) as never;
      kept = await job.send(1, raw);
      expect((await job.status(kept, raw)).phase).toBe('queued');
      for (const misplaced of [
        [raw],
        [{ raw }],
        [1, { raw }],
        [1, raw, {}],
        [1, {}, undefined, raw],
      ]) {
        await expect(Reflect.apply(job.send, job, misplaced)).rejects.toThrow(
          'is the last argument',
        );
      }
    });
    const rolledBack = inTransaction(async (wrapped) => {
      const raw = nativeTransactionOf(wrapped) as never;
      undone = await job.send(2, { priority: 1 }, raw);
      expect(await job.cancel(kept, raw)).toBe(true);
      throw new Error('Rolled back.');
    });
    await expect(rolledBack).rejects.toThrow('Rolled back.');
    expect([(await job.status(kept)).state, (await job.status(undone)).state]).toEqual([
      'visible',
      'gone',
    ]);

    const wake = vi.fn();
    const leave = waitersOf(databaseOf(trunkline))?.join(job.name, wake);
    onTestFinished(() => leave?.());
    await trunkline.transaction((transaction) => job.send(3, transaction));
    expect(wake).toHaveBeenCalled();
    await expect(job.send(4, (name === 'Knex' ? typeOrm : knex) as never)).rejects.toThrow(
      'in its adapter',
    );
    await trunkline.deleteQueue({ queueName: job });
  });

  it('sends, receives, changes and deletes a message with all fields', async () => {
    const bytes = Uint8Array.from({ length: 256 }, (_, index) => index);
    const messageAttributes = {
      text: { dataType: 'String', stringValue: 'Grüße, "quoted" and \\ escaped' },
      number: { dataType: 'Number.int', stringValue: '42' },
      bytes: { dataType: 'Binary', binaryValue: bytes },
    };
    const [sent] = await trunkline.sendMessageBatch({
      queueName: 'ordered.fifo',
      entries: [
        {
          messageBody: `{"body": "of ${name} \\u0000 $1 $$ :a ' ?? \\? ? 😀"}`,
          messageAttributes,
          messageGroupId: name.replaceAll(' ', '-'),
          messageDeduplicationId: `once-${name.replaceAll(' ', '-')}`,
          traceHeader: 'Root=1-5759e988-bd862e3fe1be46a994272793',
        },
      ],
    });
    const [message, ...others] = await trunkline.receiveMessages({
      queueName: 'ordered.fifo',
      maxNumberOfMessages: 10,
      visibilityTimeout: 60,
      receiveRequestAttemptId: `attempt-${name.replaceAll(' ', '-')}`,
    });
    expect(others).toEqual([]);
    expect(message).toEqual({
      messageId: sent?.messageId,
      receiptHandle: expect.any(String),
      body: `{"body": "of ${name} \\u0000 $1 $$ :a ' ?? \\? ? 😀"}`,
      messageAttributes,
      receiveCount: 1,
      sentAt: expect.any(Date),
      firstReceivedAt: expect.any(Date),
      senderId: '000000000000',
      messageGroupId: name.replaceAll(' ', '-'),
      messageDeduplicationId: `once-${name.replaceAll(' ', '-')}`,
      sequenceNumber: sent?.sequenceNumber,
      traceHeader: 'Root=1-5759e988-bd862e3fe1be46a994272793',
      deadLetterQueueSourceArn: undefined,
    });
    expect(Math.abs(Number(message?.sentAt) - Date.now())).toBeLessThan(60_000);
    const receiptHandle = String(message?.receiptHandle);
    const request = { queueName: 'ordered.fifo', receiptHandle };
    await trunkline.changeMessageVisibility({ ...request, visibilityTimeout: 120 });
    await trunkline.deleteMessage(request);
    expect(await trunkline.deleteMessageOrIgnore(request)).toBe(false);
  });

  it('sends, replaces and cancels keyed messages in the transaction of the caller', async () => {
    const key = { queueName, messageKey: `${name} $1 :a ? 😀` };
    const { messageId } = await trunkline.sendKeyedMessage({ ...key, messageBody: 'first' });
    const rolledBack = inTransaction(async (transaction) => {
      expect(await trunkline.cancelKeyedMessage(key, transaction)).toBe(true);
      await trunkline.sendKeyedMessage({ ...key, messageBody: 'never' }, transaction);
      throw new Error('no');
    });
    await expect(rolledBack).rejects.toThrow('no');
    const fields = {
      messageAttributes: { a: { dataType: 'String', stringValue: 'b' } },
      messageGroupId: 'tenant',
      traceHeader: 'Root=1',
    };
    await inTransaction(async (transaction) => {
      const replacement = { ...key, ...fields, messageBody: 'second', delaySeconds: 900 };
      expect(
        await trunkline.sendKeyedMessage(
          { ...replacement, onConflict: 'replace', maxDelaySeconds: 0 },
          transaction,
        ),
      ).toEqual({ messageId, outcome: 'replaced' });
    });
    const [message] = await trunkline.receiveMessages({ queueName });
    expect(message).toMatchObject({ messageId, body: 'second', ...fields });
    expect(await trunkline.cancelKeyedMessage(key)).toBe(false);
    await trunkline.deleteMessage({ queueName, receiptHandle: String(message?.receiptHandle) });
  });

  it('rejects a refusal with its SQS code and its text', async () => {
    await expect(
      trunkline.sendMessage({ queueName: 'nowhere', messageBody: 'body' }),
    ).rejects.toMatchObject({
      name: 'TrunklineError',
      code: 'QueueDoesNotExist',
      sqlState: 'TQ001',
      // MikroORM appends the error's detail on a second line.
      message: expect.stringMatching(/^The specified queue does not exist\.(\n|$)/),
    });
  });
});

describe('An object without its adapter', () => {
  const trunkline = new Trunkline(database.pool);
  const send = (transaction: unknown) =>
    trunkline.sendMessage({ queueName: 'standard', messageBody: 'body' }, transaction as never);

  it.each<[string, () => unknown, () => Promise<unknown>]>([
    ['fromDrizzle', () => drizzlePg, () => drizzlePg.transaction(send)],
    ['fromPostgresJs', () => postgresJs, () => postgresJs.begin(send)],
    ['fromKnex', () => knex, () => knex.transaction(send)],
    ['fromPrisma', () => prisma, () => prisma.$transaction(send, { maxWait: 60_000 })],
    ['fromSequelize', () => sequelize, () => sequelize.transaction(send)],
    ['fromTypeOrm', () => typeOrm, () => typeOrm.transaction(send)],
    ['fromTypeOrm', () => typeOrm.manager, () => send(typeOrm.createQueryRunner())],
    ['fromMikroOrm', () => mikroOrm, () => mikroOrm.em.transactional(send)],
    ['Expected a pg pool', () => database.url, () => send(null)],
  ])('is rejected with "%s" before anything is sent', async (advice, instance, sendInside) => {
    expect(() => new Trunkline(instance() as never)).toThrow(advice);
    await expect(sendInside()).rejects.toThrow(advice);
    await expect(send(instance())).rejects.toThrow(advice);
    expect(await trunkline.receiveMessages({ queueName: 'standard' })).toEqual([]);
  });
});

it('keeps the error code through a custom executor on Sequelize', async () => {
  const trunkline = new Trunkline({
    query: async (text: string, bind: unknown[]) => ({
      rows: await sequelize.query<Record<string, unknown>>(text, { bind, type: QueryTypes.SELECT }),
    }),
  });
  await expect(trunkline.purgeQueue({ queueName: 'nowhere' })).rejects.toMatchObject({
    code: 'QueueDoesNotExist',
  });
});

it('passes transaction options to Prisma', async () => {
  const trunkline = new Trunkline(fromPrisma(prisma, { timeout: 1 }));
  await expect(
    trunkline.transaction((transaction) =>
      transaction.$queryRawUnsafe('select pg_sleep(0.1)::text'),
    ),
  ).rejects.toMatchObject({ code: 'P2028' });
});
