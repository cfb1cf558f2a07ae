import { MikroORM } from '@mikro-orm/postgresql';
import { sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { drizzle as drizzleOnPostgresJs } from 'drizzle-orm/postgres-js';
import createKnex from 'knex';
import { Kysely, PostgresDialect } from 'kysely';
import { Pool } from 'pg';
import postgres from 'postgres';
import { Sequelize } from 'sequelize';
import { DataSource } from 'typeorm';
import { expect, it, onTestFinished } from 'vitest';
import { toConnection } from '../../../../src/client/database/database.ts';
import {
  type DatabaseLike,
  DatabaseSource,
  fromDrizzle,
  fromKnex,
  fromMikroOrm,
  fromPostgresJs,
  fromPrisma,
  fromSequelize,
  fromTypeOrm,
  Trunkline,
} from '../../../../src/client/index.ts';
import { startConsumer } from '../../../support/consuming.ts';
import type { TestDatabase } from '../../../support/database.ts';
import { createPrismaClient } from '../../database/prisma-client.ts';
import { numbered } from '../consumed-queues.ts';

const max = 5;
const patience = { timeout: 30_000 };

function closing<Resource>(
  resource: Resource,
  close: (resource: Resource) => Promise<void>,
): Resource {
  onTestFinished(() => close(resource));
  return resource;
}

/** It has no 'error' listeners, so a session that is closed carelessly fails the test run. */
const openPool = (connectionString: string) =>
  closing(new Pool({ connectionString, max, idleTimeoutMillis: 0 }), (pool) => pool.end());
/** PgBouncer 1.18 can lose the response to a query that postgres.js pipelines, and `end` would wait for it. */
const openPostgresJs = (url: string) =>
  closing(postgres(url, { max, prepare: false }), (each) => each.end({ timeout: 1 }));

export const drivers = {
  pg: openPool,
  Kysely: (url) => new Kysely({ dialect: new PostgresDialect({ pool: openPool(url) }) }),
  Drizzle: (url) => fromDrizzle(drizzle(openPool(url)), sql),
  'Drizzle on postgres.js': (url) => fromDrizzle(drizzleOnPostgresJs(openPostgresJs(url)), sql),
  'postgres.js': (url) => fromPostgresJs(openPostgresJs(url)),
  Prisma: (url) => fromPrisma(closing(createPrismaClient(url, max), (each) => each.$disconnect())),
  Knex(connection) {
    const knex = createKnex({ client: 'pg', connection, pool: { max } });
    return fromKnex(closing(knex, () => knex.destroy()));
  },
  Sequelize(url) {
    const sequelize = new Sequelize(url, { logging: false, pool: { max } });
    return fromSequelize(closing(sequelize, () => sequelize.close()));
  },
  async TypeORM(url) {
    const source = await new DataSource({ type: 'postgres', url, poolSize: max }).initialize();
    return fromTypeOrm(closing(source, () => source.destroy()));
  },
  async MikroORM(clientUrl) {
    const orm = await MikroORM.init({
      clientUrl,
      pool: { max },
      discovery: { warnWhenNoEntities: false },
      schemaGenerator: { ignoreSchema: ['trunkline'] },
    });
    return fromMikroOrm(closing(orm, () => orm.close()).em);
  },
} satisfies Record<string, (url: string) => DatabaseLike | Promise<DatabaseLike>>;

export interface ReadOnlyPeriod {
  /** Where the application connects. */
  url(): string;
  /** It can write outside the period. */
  trunkline(): Trunkline<Pool>;
  /** These change what new sessions may do. Sessions from the period stay read-only after its end. */
  begin(): Promise<unknown>;
  end(): Promise<unknown>;
}

let lastQueue = 0;

export function itResumesAfter(period: ReadOnlyPeriod): void {
  it.for(Object.entries(drivers))('resumes on %s', async ([, open]) => {
    lastQueue += 1;
    const queueName = `period-${lastQueue}`;
    const entries = numbered(10).map((messageBody) => ({ messageBody }));
    await period.trunkline().createQueue({ queueName });
    await period.trunkline().sendMessageBatch({ queueName, entries });
    await period.begin();
    onTestFinished(async () => void (await period.end()));

    const database: DatabaseLike = await open(period.url());
    const fillPool = () =>
      Promise.all(
        numbered(max).map(() => toConnection(database).query('select pg_sleep(0.02)::text', [])),
      );
    await fillPool();
    const { consumer, history, errors } = startConsumer({
      source: new DatabaseSource(new Trunkline(database), queueName, { poolSize: max }),
      transactionalHandler: async () => {},
    });
    await expect.poll(() => errors, patience).not.toEqual([]);
    await fillPool();
    expect(consumer.isHealthy()).toBe(false);

    await period.end();
    await expect
      .poll(() => history.filter((each) => each.startsWith('deleted')), patience)
      .toHaveLength(10);
    await expect.poll(() => consumer.isHealthy(), patience).toBe(true);
    expect(history.filter((each) => each.startsWith('failed'))).toEqual([]);
    await fillPool();
  });
}

/** Sets `default_transaction_read_only` for a database, as some providers do when its disk is full. */
export function periodBySetting(
  database: TestDatabase,
  through: { url: string } = database,
): ReadOnlyPeriod {
  database.pool.options.options = '-c default_transaction_read_only=off';
  const name = new URL(database.url).pathname.slice(1);
  const set = (value: string) =>
    database.pool.query(`alter database ${name} set default_transaction_read_only = ${value}`);
  return {
    url: () => through.url,
    trunkline: () => new Trunkline(database.pool),
    begin: () => set('on'),
    end: () => set('off'),
  };
}
