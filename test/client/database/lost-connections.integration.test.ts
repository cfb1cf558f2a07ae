import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Kysely, PostgresDialect } from 'kysely';
import { Pool } from 'pg';
import { describe, expect, it, onTestFinished } from 'vitest';
import { DatabaseSource, Trunkline } from '../../../src/client/index.ts';
import { useDatabase } from '../../support/database.ts';
import { createQueue } from '../../support/sql-api-calls.ts';

const database = useDatabase();

/** Runs an application that loses two idle connections, and then one in a transaction. Rejects if it crashes. */
function runApplication(...words: string[]): Promise<{ stdout: string; stderr: string }> {
  const program = join(import.meta.dirname, 'losing-application.ts');
  return promisify(execFile)(process.execPath, [program, database.url, ...words]);
}

describe.each(['pg', 'Drizzle', 'Kysely'])('An application on %s', (library) => {
  it('survives lost connections, and each outage is logged once', async () => {
    const { stdout, stderr } = await runApplication(library);
    expect(stdout).toBe('failed\nrecovered\n');
    expect(stderr.match(/A connection to the database was lost/g)).toHaveLength(2);
  });

  it('logs nothing if it listens to its pool', async () => {
    expect(await runApplication(library, 'listens')).toEqual({
      stdout: 'failed\nrecovered\n',
      stderr: '',
    });
  });
});

describe('The option pool', () => {
  function openKysely() {
    const pool = new Pool({ connectionString: database.url, max: 4, application_name: 'shop' });
    onTestFinished(() => pool.end());
    return { pool, db: new Kysely({ dialect: new PostgresDialect({ pool }) }) };
  }

  it('gives the size of the pool, so that nothing probes it', async () => {
    const { db, pool } = openKysely();
    const { transactions } = new DatabaseSource(new Trunkline(db, { pool }), 'orders');
    await transactions.waitForPermit(1, AbortSignal.timeout(30_000));
    expect([transactions.permits.limit, pool.totalCount]).toEqual([3, 0]);
  });

  it('gives the watcher a connection of its own', async () => {
    const { db, pool } = openKysely();
    const trunkline = new Trunkline(db, { pool });
    const queueName = await createQueue(database.pool);
    const received = trunkline.receiveMessages({ queueName, waitTimeSeconds: 20 });
    const countOthers = async () => {
      const { rows } = await database.pool.query(
        `select from pg_stat_activity where datname = current_database() and application_name = 'shop'`,
      );
      return rows.length - pool.totalCount;
    };
    await expect.poll(countOthers).toBe(1);
    await database.pool.query(`select trunkline.send($1, 'a')`, [queueName]);
    expect(await received).toHaveLength(1);
  });

  it('is refused if the database runs on another pool', () => {
    const { pool } = openKysely();
    expect(() => new Trunkline(database.pool, { pool })).toThrow('watcherPool');
    expect(() => new Trunkline(pool, { pool })).not.toThrow();
  });
});
