import { nativeTransactionOf } from '../pools.ts';

/**
 * Whether a connection, with or without its adapter, is known to be a pool and not a client or a transaction. The
 * caller cannot expect a rollback to undo what runs on a pool.
 */
export function isPool(connection: unknown): boolean {
  const given = Object(nativeTransactionOf(Object(connection)));
  const has = (...names: string[]): boolean => names.every((name) => given[name] !== undefined);
  return (
    // pg
    has('totalCount') ||
    // Kysely and Knex
    ((has('selectFrom') || has('queryBuilder')) && !given.isTransaction) ||
    // Drizzle
    (has('$client') && isPool(given.$client)) ||
    // postgres.js
    has('unsafe', 'begin') ||
    // Prisma 7 and 8
    has('$disconnect') ||
    has('orm', 'close') ||
    // Sequelize
    has('getQueryInterface') ||
    // TypeORM's data source, managers and repositories
    (has('createQueryBuilder', 'query') && !given.queryRunner) ||
    // MikroORM and its managers
    (given.em ?? given).isInTransaction?.() === false
  );
}
