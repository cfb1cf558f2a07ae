import { Pool } from 'pg';
import { describe, expect, it, onTestFinished } from 'vitest';
import { queryReadCommitted } from '../../../src/postgres/statements/read-committed.ts';
import { useDatabase } from '../../support/database.ts';
import { call, createQueue } from '../../support/plain-requests.ts';
import { openServer } from '../../support/server.ts';

const database = useDatabase();

describe.each(['read\\ committed', 'serializable'])('With the default level %s', (level) => {
  function openPool(settings = {}) {
    const pool = new Pool({
      connectionString: database.url,
      max: 1,
      options: `-c default_transaction_isolation=${level}`,
      ...settings,
    });
    onTestFinished(() => pool.end());
    const run = async (text: string) => (await queryReadCommitted(pool, { text })).rows;
    return { pool, run, readPid: () => run('select pg_backend_pid()') };
  }

  it.each([
    ['TQ001', true],
    ['22021', true],
    ['40P01', true],
    ['55P03', true],
    ['25006', false],
    ['57P01', false],
  ])('SQLSTATE %s keeps the connection: %s', async (code, isKept) => {
    const { run, readPid } = openPool();
    const [before] = await readPid();
    await expect(run(`do $$ begin raise sqlstate '${code}'; end $$`)).rejects.toMatchObject({
      code,
    });
    const [after] = await readPid();
    expect(after?.['pg_backend_pid'] === before?.['pg_backend_pid']).toBe(isKept);
  });

  it("passes the loss of a connection to the pool's listeners", async () => {
    const { pool, run, readPid } = openPool();
    const errors: unknown[] = [];
    pool.on('release', (error) => error && errors.push(error));
    await expect(run('select pg_terminate_backend(pg_backend_pid())')).rejects.toThrow();
    expect(errors).toMatchObject([{ code: '57P01' }]);
    expect(await readPid()).toHaveLength(1);
  });
});

it('a server opens no connection for a request that the database refuses', async () => {
  const server = await openServer(database.url, { poolSize: 1 });
  onTestFinished(() => server.close());
  const QueueUrl = await createQueue(server.url, 'orders');
  const listBackends = async () =>
    (
      await database.pool.query(
        `select pid from pg_stat_activity where datname = current_database() and application_name = 'trunkline'`,
      )
    ).rows;
  const before = await listBackends();
  expect(before).toHaveLength(1);
  for (let request = 0; request < 3; request += 1) {
    const input = { QueueUrl, Attributes: { VisibilityTimeout: '-1' } };
    expect((await call(server.url, 'SetQueueAttributes', input)).status).toBe(400);
  }
  expect(await listBackends()).toEqual(before);
});
