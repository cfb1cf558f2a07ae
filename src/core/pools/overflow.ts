import type { Pool } from './pg-pool.ts';

const overflowOptions = {
  max: 1,
  min: 0,
  connectionTimeoutMillis: 5_000,
  idleTimeoutMillis: 1_000,
  allowExitOnIdle: true,
};

/** Returns a pool of one extra connection with the same settings, which closes when it is idle. */
export function overflowFor(pool: Pool): Pool {
  // The password is not enumerable.
  const options = { ...pool.options, password: pool.options.password, ...overflowOptions };
  const overflow: Pool = Reflect.construct(pool.constructor, [options]);
  // Applications set up their sessions in this event, for example with SET ROLE.
  overflow.on('connect', (client) => pool.emit('connect', client));
  // An idle connection that breaks is replaced on demand.
  overflow.on('error', () => {});
  return overflow;
}
