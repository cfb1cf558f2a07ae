import { Client } from 'pg';
import { expect, it } from 'vitest';
import { Health } from '../../../src/server/health.ts';
import { foldCountDeltas } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { otherDatabaseCount } from '../../support/other-databases.ts';
import { createQueue as createByHttp, receive } from '../../support/plain-requests.ts';
import { setReadOnly } from '../../support/read-only.ts';
import { useServer } from '../../support/server.ts';
import { openSession } from '../../support/sessions.ts';
import { createQueue, send } from '../../support/standard-calls.ts';

const database = useDatabase();
const server = useServer(database);

/** A server with other databases goes on, and has a warning. */
const itWithOneDatabase = it.skipIf(otherDatabaseCount > 0);

it('answers 200 while the database answers and the schema is current', async () => {
  const response = await fetch(`${server.url}/health`);
  expect(response.status).toBe(200);
  expect(await response.json()).toEqual({ status: 'ok' });
});

it('responds to HEAD, but runs no action for it', async () => {
  const head = async (path: string) => (await fetch(server.url + path, { method: 'HEAD' })).status;
  expect(await head('/health')).toBe(200);
  expect(await head('/?Action=ListQueues')).toBe(404);
});

it('answers 503 with the reason when the schema is behind', async () => {
  await database.pool.query(`alter table trunkline.schema_migrations rename to hidden`);
  const response = await fetch(`${server.url}/health`);
  expect(response.status).toBe(503);
  expect(await response.json()).toMatchObject({ status: 'unavailable' });
  expect((await fetch(`${server.url}/health`, { method: 'HEAD' })).status).toBe(503);
  await database.pool.query(`alter table trunkline.hidden rename to schema_migrations`);
});

it('does not tell the address of a database that cannot be reached', async () => {
  const health = new Health([
    async () => {
      await new Client({ host: '127.0.0.1', port: 1 }).connect();
      return undefined;
    },
  ]);
  await expect(health.check()).rejects.toThrow(
    /^The database cannot be reached \(ECONNREFUSED\)\.$/,
  );
});

itWithOneDatabase('answers 503 with the reason when the database takes no changes', async () => {
  await setReadOnly(database, true);
  const response = await fetch(`${server.url}/health`);
  await setReadOnly(database, false);
  expect(response.status).toBe(503);
  expect(await response.json()).toEqual({
    status: 'unavailable',
    reason:
      'The database is read-only: it is a standby, is configured to reject writes, or is behind a pooler that sends reads to a standby. Set DATABASE_URL to the primary.',
  });
  expect((await fetch(`${server.url}/health`)).status).toBe(200);
});

itWithOneDatabase(
  'answers 503 with the reason while a request gets no answer from the database',
  async () => {
    const queueUrl = await createByHttp(server.url, 'held');
    const holder = await openSession(database);
    await holder.query('begin');
    await holder.query('lock table trunkline.messages in access exclusive mode');
    const received = receive(server.url, queueUrl);
    await expect
      .poll(async () => (await fetch(`${server.url}/health`)).json(), { timeout: 60_000 })
      .toEqual({
        status: 'unavailable',
        reason: expect.stringMatching(/^The database has not responded to a request for \d s\.$/),
      });
    await holder.query('rollback');
    expect(await received).toEqual([]);
    expect((await fetch(`${server.url}/health`)).status).toBe(200);
  },
);

it('answers 200 with a warning while an open transaction has kept count deltas from being folded for minutes', {
  timeout: 90_000,
}, async () => {
  const health = async () => {
    const response = await fetch(`${server.url}/health`);
    return { status: response.status, body: await response.json() };
  };
  const until = { timeout: 30_000, interval: 100 };
  const { pool } = database;
  const queueId = await createQueue(pool);
  await foldCountDeltas(pool, queueId);
  const open = await openSession(database);
  await open.query('begin');
  await send(open, queueId, ['uncommitted']);
  const { rows } = await open.query<{ id: string }>('select pg_current_xact_id()::text as id');
  // A candidate for the commit horizon that has to wait for it.
  await expect
    .poll(async () => {
      await send(pool, queueId, ['a']);
      const made = await pool.query(
        'select from trunkline.commit_horizon as horizon where candidate_xid > $1',
        [rows[0]?.id],
      );
      return made.rowCount;
    }, until)
    .toBe(1);
  expect(await health()).toEqual({ status: 200, body: { status: 'ok' } });
  await pool.query(
    `update trunkline.commit_horizon set candidate_at = candidate_at - interval '5 minutes'`,
  );
  await expect.poll(health, until).toEqual({
    status: 200,
    body: {
      status: 'ok',
      warnings: [
        expect.stringMatching(
          /^An open transaction has kept count deltas .* for 30\d s\. .*doctor/,
        ),
      ],
    },
  });
  await open.query('commit');
  await expect.poll(health, until).toEqual({ status: 200, body: { status: 'ok' } });
});
