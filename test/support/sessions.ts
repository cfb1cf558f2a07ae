import { Client, type ClientBase, type Pool } from 'pg';
import { expect, onTestFinished } from 'vitest';
import type { TestDatabase } from './database.ts';

/** The engine's SQL functions as the tests call them: on any connection, at any time. */

export type Connection = Pool | ClientBase;

/** Undefined: the database's clock. */
export type Instant = Date | undefined;

/** A session of its own, so that a test can hold a transaction open. Closed after the test. */
export async function openSession(database: TestDatabase): Promise<Client> {
  const session = new Client({
    connectionString: database.url,
    application_name: 'trunkline test',
  });
  await session.connect();
  onTestFinished(() => session.end());
  return session;
}

/** A session that has taken a role. */
export async function openSessionAs(database: TestDatabase, role: string): Promise<Client> {
  const session = await openSession(database);
  await session.query(`set role ${role}`);
  return session;
}

/** A session of its own, for a test with several of them. Closed after the test. */
export interface Session {
  client: Client;
  begin(isolation?: 'read committed' | 'repeatable read' | 'serializable'): Promise<void>;
  commit(): Promise<void>;
  rollback(): Promise<void>;
  /** Resolves once another transaction keeps this session's statement waiting. */
  untilBlocked(): Promise<void>;
}

export async function openParty(database: TestDatabase): Promise<Session> {
  const client = await openSession(database);
  // Waits that a test does not intend fail early.
  await client.query(`set lock_timeout = '15s'`);
  const { rows } = await client.query<{ pid: number }>('select pg_backend_pid() as pid');
  return {
    client,
    async begin(isolation = 'read committed') {
      await client.query(`begin isolation level ${isolation}`);
    },
    async commit() {
      await client.query('commit');
    },
    async rollback() {
      await client.query('rollback');
    },
    async untilBlocked() {
      await expect
        .poll(
          async () => {
            const { rows: blockers } = await database.pool.query<{ count: number }>(
              'select cardinality(pg_blocking_pids($1)) as count',
              [rows[0]?.pid],
            );
            return blockers[0]?.count;
          },
          { timeout: 60_000, interval: 10 },
        )
        .toBeGreaterThan(0);
    },
  };
}
