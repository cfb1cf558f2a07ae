import { sql as drizzleSql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { Pool } from 'pg';
import { fromDrizzle } from '../../../../src/client/index.ts';
import { describePools, type OpenPool, wrap } from './pools.ts';

describePools({
  pg(connectionString: string, max: number): OpenPool {
    const pool = new Pool({ connectionString, max });
    return wrap(
      () => pool,
      (client, text) => client.query(text),
      () => pool.end(),
    );
  },
  Drizzle(connectionString: string, max: number): OpenPool {
    const pool = new Pool({ connectionString, max });
    const db = drizzle(pool);
    return wrap(
      () => fromDrizzle(db, drizzleSql),
      (tx, text) => tx.execute(text),
      () => pool.end(),
    );
  },
});
