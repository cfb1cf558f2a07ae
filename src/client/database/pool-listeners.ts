import { describeError } from '../../core/errors/describe-error.ts';
import { poolOf } from '../../core/pools/identity.ts';
import { type Client, isPgPool } from '../../core/pools/pg-pool.ts';
import { emitWarning } from '../../core/standard-error.ts';
import { watchRollbacks } from './adapters/pg-rollback.ts';

/** Every copy of the library sees this mark, so a pool gets its listeners once. */
const listeningKey = Symbol.for('trunkline.listening');

/**
 * Listens to the `pg` Pool of a database, if it reveals one, and to the pool's clients. Without a listener, the 'error'
 * event of a lost connection would end the process. The statements of that connection still fail.
 */
export function listenToPool(database: object): void {
  const pool = poolOf(database);
  if (!isPgPool(pool) || typeof pool.on !== 'function' || listeningKey in pool) {
    return;
  }
  Object.defineProperty(pool, listeningKey, { value: true });
  // A restart breaks all connections at once, which is worth one warning.
  let hasWarned = false;
  const warn = (error: unknown): void => {
    if (!hasWarned && pool.listeners('error').every((listener) => listener === ignore)) {
      hasWarned = true;
      const text = `A connection to the database was lost: ${describeError(error)}`;
      emitWarning(text, 'TrunklineWarning');
    }
  };
  const known = new WeakSet<Client>();
  const listen = (client: Client): void => {
    hasWarned = false;
    watchRollbacks(client);
    if (!known.has(client)) {
      known.add(client);
      // One loss can cause several events.
      client.on('error', ignore).once('error', (error) => {
        endIfNative(client);
        warn(error);
      });
    }
  };
  pool.on('error', ignore).on('connect', listen);
  // The application may have used the pool already.
  Reflect.get(pool, '_clients')?.forEach(listen);
}

function ignore(): void {}

/** pg-native goes on watching a lost socket, and crashes if a new connection gets the same descriptor. */
function endIfNative(client: Client): void {
  if ('native' in client) {
    // Ending the client in the same tick would erase the SQLSTATE of its running statement.
    process.nextTick(() => Promise.resolve(client.end()).catch(ignore));
  }
}
