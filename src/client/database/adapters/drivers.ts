import type { EventEmitter } from 'node:events';
import type { Connection } from '../../../core/executor.ts';
import { nativeTransactionOf, poolOf } from '../../../core/pools/identity.ts';
import { type Driver, has, type Lender } from './driver.ts';
import { drizzleDriver } from './drizzle.ts';
import { knexDriver } from './knex.ts';
import { kyselyDriver } from './kysely.ts';
import { mikroOrmDriver } from './mikro-orm.ts';
import { pgDriver } from './pg.ts';
import { postgresJsDriver } from './postgres-js.ts';
import { prismaDriver } from './prisma.ts';
import { sequelizeDriver } from './sequelize.ts';
import { typeOrmDriver } from './type-orm.ts';

/** If an object has the marks of several libraries, as a manager of MikroORM does, the first one counts. */
const drivers: readonly Driver[] = [
  pgDriver,
  kyselyDriver,
  prismaDriver,
  knexDriver,
  postgresJsDriver,
  drizzleDriver,
  mikroOrmDriver,
  typeOrmDriver,
  sequelizeDriver,
];

function firstAnswer<Answer>(ask: (driver: Driver) => Answer | undefined): Answer | undefined {
  return drivers.reduce<Answer | undefined>((answer, driver) => answer ?? ask(driver), undefined);
}

export function adapterFor(object: object): Driver['adapter'] {
  const hasAll = (names: string[]): boolean => names.every((name) => name in object);
  return drivers.find(({ adapter }) => adapter?.marks.some(hasAll))?.adapter;
}

/**
 * Whether a connection, with or without its adapter, is known to be a pool and not a client or a transaction. The
 * caller cannot expect a rollback to undo what runs on a pool.
 */
export function isPool(connection: unknown): boolean {
  const given: object = Object(nativeTransactionOf(Object(connection)));
  return drivers.some((driver) => driver.isPool(given, isPool));
}

/** Returns undefined for a transaction, a single client or an unknown driver, whose session must not be closed. */
export function lenderOf(database: object, connection: Connection<unknown>): Lender | undefined {
  const owner = poolOf(database);
  const pool = firstAnswer((driver) => driver.unwrap?.(owner)) ?? owner;
  return Object(pool).isTransaction === true
    ? undefined
    : firstAnswer((driver) => driver.lenderOf?.(pool, connection));
}

/** Returns the `pg` client below an ORM's transaction, if the ORM reveals it. */
export async function clientOf(transaction: object): Promise<EventEmitter | undefined> {
  const carrier = await firstAnswer((driver) => driver.carrierOf?.(transaction));
  if (!carrier) {
    return undefined;
  }
  return has(carrier, 'on', 'end') ? (carrier as EventEmitter) : await clientOf(carrier);
}

export function revocationOf(transaction: object): Driver['revocation'] {
  return drivers.find(({ revocation }) => revocation?.appliesTo(transaction))?.revocation;
}
