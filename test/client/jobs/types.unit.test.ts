import type { MikroORM } from '@mikro-orm/postgresql';
import { sql } from 'drizzle-orm';
import type { NodePgDatabase } from 'drizzle-orm/node-postgres';
import type { Knex } from 'knex';
import type { Kysely, Transaction } from 'kysely';
import type { Pool, PoolClient } from 'pg';
import type { Sql } from 'postgres';
import type { Sequelize } from 'sequelize';
import type { DataSource } from 'typeorm';
import { expectTypeOf, test } from 'vitest';
import { z } from 'zod';
import {
  fromDrizzle,
  fromKnex,
  fromMikroOrm,
  fromPostgresJs,
  fromPrisma,
  fromSequelize,
  fromTypeOrm,
  type Job,
  type JobDefinition,
  Trunkline,
  Worker,
} from '../../../src/client/index.ts';
import {
  type Declarations,
  type MigrateOptions,
  migrate,
} from '../../../src/entries/migrate/index.ts';
import type { TestDatabaseOptions } from '../../../src/testing/index.ts';
import type { PrismaClient } from '../database/prisma-client.ts';

type Tables = { users: { id: number } };

async function check(
  pool: Pool,
  client: PoolClient,
  drizzle: NodePgDatabase,
  kysely: Kysely<Tables>,
  prisma: PrismaClient,
  knex: Knex,
  postgresJs: Sql,
  sequelize: Sequelize,
  typeOrm: DataSource,
  mikroOrm: MikroORM,
) {
  const onPg = new Trunkline(pool).defineJob('pg', {
    schema: z.object({ at: z.string().transform((text) => new Date(text)) }),
    transactionalHandler({ value }, transaction) {
      expectTypeOf(value).toEqualTypeOf<{ at: Date }>();
      expectTypeOf(transaction).toEqualTypeOf<PoolClient>();
    },
  });
  await onPg.send({ at: '2027-01-01' }, client);
  await onPg.send({ at: '2027-01-01' }, { priority: 1, messageAttributes: { a: 'b' } }, client);
  // @ts-expect-error: senders pass the schema's input
  await onPg.send({ at: new Date() });
  // @ts-expect-error: the transaction is not an option
  await onPg.send({ at: '' }, { tx: client });

  const onDrizzle = new Trunkline(fromDrizzle(drizzle, sql)).defineJob<{ id: number }>('drizzle', {
    transactionalHandler({ value }, transaction) {
      expectTypeOf(value).toEqualTypeOf<{ id: number }>();
      expectTypeOf(transaction).toEqualTypeOf<
        Parameters<Parameters<NodePgDatabase['transaction']>[0]>[0]
      >();
    },
  });
  await drizzle.transaction((transaction) => onDrizzle.send({ id: 1 }, transaction));
  // @ts-expect-error: the wrong data
  await onDrizzle.send({ id: '1' });
  // @ts-expect-error: a job on pg cannot wrap it
  await drizzle.transaction((transaction) => onPg.send({ at: '' }, transaction));

  const onKysely = new Trunkline(kysely).defineJob('kysely', {
    transactionalHandler({ value }, transaction) {
      expectTypeOf(value).toBeUnknown();
      expectTypeOf(transaction).toEqualTypeOf<Transaction<Tables>>();
    },
  });
  await kysely.transaction().execute((transaction) => onKysely.send({}, transaction));

  const onPrisma = new Trunkline(fromPrisma(prisma)).defineJob<number>('prisma', {
    transactionalHandler(_, transaction) {
      expectTypeOf(transaction).toEqualTypeOf<Omit<PrismaClient, '$disconnect'>>();
    },
  });
  await prisma.$transaction((transaction) => onPrisma.sendBatch([1], transaction));

  const handler = () => {};
  const onKnex = new Trunkline(fromKnex(knex)).defineJob('knex', { handler });
  await knex.transaction((transaction) => onKnex.send(1, transaction));
  const onPostgresJs = new Trunkline(fromPostgresJs(postgresJs)).defineJob('js', { handler });
  await postgresJs.begin((transaction) => onPostgresJs.send(1, transaction));
  const onSequelize = new Trunkline(fromSequelize(sequelize)).defineJob('sequelize', { handler });
  await sequelize.transaction((transaction) => onSequelize.send(1, transaction));
  const onTypeOrm = new Trunkline(fromTypeOrm(typeOrm)).defineJob('typeorm', { handler });
  await typeOrm.transaction((manager) => onTypeOrm.send(1, manager));
  const onMikroOrm = new Trunkline(fromMikroOrm(mikroOrm.em)).defineJob('mikro', { handler });
  await mikroOrm.em.transactional((manager) => onMikroOrm.send(1, manager));

  const trunkline = new Trunkline(pool);
  const page = trunkline.defineJob<number>('page', {
    handler: ({ value }) => page.send(value + 1),
  });
  const jobs = {
    first: trunkline.defineJob<number>('first', {
      handler: ({ value }) => jobs.second.send(`${value}`),
    }),
    second: trunkline.defineJob('second', {
      schema: z.string(),
      handler: ({ value }) => jobs.first.send(value.length),
    }),
  };
  expectTypeOf(jobs.second.send).parameter(0).toBeString();
  await trunkline.sendMessage({ queueName: page, messageBody: 1 });
  // @ts-expect-error: the wrong data
  await trunkline.sendMessage({ queueName: page, messageBody: '1' });
  // @ts-expect-error: two handlers
  trunkline.defineJob('two', { handler() {}, transactionalHandler() {} });
  const trusted = trunkline.defineJob<{ id: number }>('trusted', {
    handler,
    onFailed({ value, error }, transaction) {
      expectTypeOf(value).toEqualTypeOf<{ id: number }>();
      expectTypeOf(error).toEqualTypeOf<string | undefined>();
      expectTypeOf(transaction).toEqualTypeOf<PoolClient>();
    },
  });
  for await (const { value } of trusted.list({ phase: 'dead_lettered' }, client)) {
    expectTypeOf(value).toEqualTypeOf<{ id: number }>();
  }
  const validated = trunkline.defineJob('validated', {
    schema: z.string(),
    handler,
    onFailed: ({ value }) => expectTypeOf(value).toEqualTypeOf<string | undefined>(),
  });
  for await (const { value } of validated.list()) {
    expectTypeOf(value).toEqualTypeOf<string | undefined>();
  }
  expectTypeOf<Parameters<typeof validated.cancel>[0]>().toBeString();
  await validated.cancel({ key: '' }, client);
  // @ts-expect-error: it needs a value
  await validated.schedule('', { cron: '' });
  // @ts-expect-error: an unknown option
  trunkline.defineJob('unknown', { handler, retries: 1 });
  await trunkline.defineJob<void>('none', { handler }).send();
  await trunkline.defineJob<void>('void', { handler }).send(undefined, client);
  await trunkline.defineJob('nothing', { schema: z.void(), handler }).send();
  // @ts-expect-error: it needs a value
  await page.send();
  // Test doubles for the released methods stay valid.
  ({
    ...page,
    send: (value, ...rest) => page.send(value, ...rest),
    cancel: async (id: string) => id === '',
  }) satisfies typeof page;
  await migrate('', { jobs });
  const plain: Trunkline = trunkline;
  return [plain, new Worker([onPg, onDrizzle, onKysely, onPrisma, page])];
}

async function checkDeclared(pool: Pool, client: PoolClient, options: MigrateOptions) {
  const trunkline = new Trunkline(pool);
  const handler = () => {};
  const schema = z.object({ at: z.string().transform((text) => new Date(text)) });
  const hooked = trunkline.declareJob('hooked', { schema, hasOnFailed: true });
  const plain = trunkline.declareJob<{ id: number }>('plain');
  const bound = hooked.withHandler({
    transactionalHandler({ value, key }, transaction) {
      expectTypeOf(value).toEqualTypeOf<{ at: Date }>();
      expectTypeOf(key).toEqualTypeOf<string | undefined>();
      expectTypeOf(transaction).toEqualTypeOf<PoolClient>();
    },
    onFailed: ({ value }) => expectTypeOf(value).toEqualTypeOf<{ at: Date } | undefined>(),
  });
  const hookOnly = hooked.withHandler({
    onFailedOnly: true,
    onFailed({ value }, transaction) {
      expectTypeOf(value).toEqualTypeOf<{ at: Date } | undefined>();
      expectTypeOf(transaction).toEqualTypeOf<PoolClient>();
    },
  });
  expectTypeOf(hookOnly).toEqualTypeOf<typeof bound>();
  // An application can only name a binding's type this way, as in a helper that supplies defaults.
  const bindWithDefaults = (binding: Parameters<typeof hooked.withHandler>[0]) =>
    hooked.withHandler({ concurrency: 2, ...binding, backoff: binding.backoff });
  expectTypeOf(bindWithDefaults).returns.toEqualTypeOf<typeof bound>();
  // @ts-expect-error: it needs a handler or onFailedOnly
  hooked.withHandler({ onFailed: handler });
  // @ts-expect-error: onFailedOnly excludes a handler
  hooked.withHandler({ handler, onFailed: handler, onFailedOnly: true });
  // @ts-expect-error: it was declared without onFailed
  plain.withHandler({ onFailed: handler, onFailedOnly: true });
  // @ts-expect-error: it needs onFailed
  hooked.withHandler({ handler });
  // @ts-expect-error: it was declared without onFailed
  plain.withHandler({ handler, onFailed: handler });
  // @ts-expect-error: the handler expects more than the value has
  plain.withHandler({ handler: (_: { value: { id: number; name: string } }) => {} });
  // @ts-expect-error: only migrate can change the attempts
  plain.withHandler({ handler, attempts: 1 });
  // @ts-expect-error: a declaration has no handler
  trunkline.declareJob('handled', { handler });
  const shared = { hasOnFailed: true };
  trunkline.declareJob('shared', shared).withHandler({ handler, onFailed: handler });

  await plain.sendEach([{ value: { id: 1 }, key: '1', onConflict: 'keep', priority: 2 }], client);
  // @ts-expect-error: the wrong data
  await plain.sendEach([{ value: { id: '1' } }]);
  // @ts-expect-error: it needs a value
  await plain.sendEach([{ key: '1' }]);
  await trunkline.declareJob<void>('none').sendEach([{ key: '1' }]);

  [hooked, plain] satisfies JobDefinition[];
  plain satisfies JobDefinition<{ id: number }>;
  plain satisfies JobDefinition<{ id: number }, { id: number }, PoolClient>;
  const administered: Job[] = [hooked, plain, bound];
  await migrate('', { jobs: { hooked, plain } });
  // @ts-expect-error: it has no handler
  new Worker([bound, plain]);
  // @ts-expect-error: it has no handler
  new Worker({ plain });
  return [administered, new Worker([bound]), options.jobs && new Worker(options.jobs)];
}

test('declared jobs infer their handlers', () => {
  expectTypeOf(checkDeclared).toBeFunction();
});

test('jobs infer their data and their transactions', () => {
  expectTypeOf(check).toBeFunction();
});

test("a test database's declarations can be passed on as Declarations", () => {
  expectTypeOf<TestDatabaseOptions['declarations']>().toExtend<
    Declarations | string | URL | undefined
  >();
});
