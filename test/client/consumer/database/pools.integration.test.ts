import { MikroORM } from '@mikro-orm/postgresql';
import knex from 'knex';
import { Kysely, sql as kyselySql, PostgresDialect } from 'kysely';
import { Pool } from 'pg';
import postgres from 'postgres';
import { Sequelize } from 'sequelize';
import { DataSource } from 'typeorm';
import {
  fromKnex,
  fromMikroOrm,
  fromPostgresJs,
  fromPrisma,
  fromSequelize,
  fromTypeOrm,
} from '../../../../src/client/index.ts';
import { createPrismaClient } from '../../database/prisma-client.ts';
import { describePools, type OpenPool, wrap } from './pools.ts';

describePools({
  Kysely(connectionString: string, max: number): OpenPool {
    const db = new Kysely<object>({
      dialect: new PostgresDialect({ pool: new Pool({ connectionString, max }) }),
    });
    return wrap(
      () => db,
      (tx, text) => kyselySql.raw(text).execute(tx),
      () => db.destroy(),
    );
  },
  Knex(connection: string, max: number): OpenPool {
    const db = knex({ client: 'pg', connection, pool: { min: 0, max } });
    return wrap(
      () => fromKnex(db),
      (tx, text) => tx.raw(text, []),
      () => db.destroy(),
    );
  },
  'postgres.js'(url: string, max: number): OpenPool {
    const sql = postgres(url, { max });
    return wrap(
      () => fromPostgresJs(sql),
      (tx, text) => tx.unsafe(text),
      () => sql.end(),
    );
  },
  Prisma(url: string, max: number): OpenPool {
    const prisma = createPrismaClient(url, max);
    return wrap(
      () => fromPrisma(prisma),
      (tx, text) => tx.$queryRawUnsafe(text),
      () => prisma.$disconnect(),
    );
  },
  async TypeORM(url: string, poolSize: number): Promise<OpenPool> {
    const db = await new DataSource({ type: 'postgres', url, poolSize }).initialize();
    return wrap(
      () => fromTypeOrm(db),
      (tx, text) => tx.query(text),
      () => db.destroy(),
    );
  },
  Sequelize(url: string, max: number): OpenPool {
    const db = new Sequelize(url, { logging: false, pool: { max } });
    return wrap(
      () => fromSequelize(db),
      (transaction, text) => db.query(text, { transaction }),
      () => db.close(),
    );
  },
  async MikroORM(clientUrl: string, max: number): Promise<OpenPool> {
    const orm = await MikroORM.init({
      clientUrl,
      pool: { min: 0, max },
      discovery: { warnWhenNoEntities: false },
      schemaGenerator: { ignoreSchema: ['trunkline'] },
    });
    return wrap(
      () => fromMikroOrm(orm.em),
      (em, text) => em.execute(text),
      () => orm.close(),
    );
  },
});
