import { randomUUID } from 'node:crypto';
import type { Client } from 'pg';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { advanceCommitHorizon } from '../../support/background-work.ts';
import { type TestDatabase, useDatabase } from '../../support/database.ts';
import * as fifo from '../../support/fifo-calls.ts';
import { type Connection, openParty, openSession, openSessionAs } from '../../support/sessions.ts';
import {
  changeVisibility,
  countMessages,
  createQueue,
  receive,
  receiveOne,
  send,
} from '../../support/standard-calls.ts';
import { replaceClock } from './replaced-clock.ts';

const database = useDatabase();
const otherDatabase = useDatabase();
const { pool } = database;

beforeAll(async () => {
  await pool.query('create table public.orders ()');
  await replaceClock(
    pool,
    `declare
      v_now constant timestamptz := clock_timestamp();
    begin
      if current_setting('test.stalls', true) = 'on' then
        perform pg_advisory_xact_lock(1);
      end if;
      return v_now;
    end`,
  );
});

async function beginWriting(where: TestDatabase = database): Promise<Client> {
  const session = await openSession(where);
  await session.query('begin; select pg_current_xact_id()');
  // Closing the connection would not wait for the locks to be released.
  onTestFinished(() => session.query('rollback').then(() => {}));
  return session;
}

/** Whether the horizon and the queue's marks reach the present. Two runs suffice on a quiet cluster. */
async function advances(queueId: string, connection: Connection = pool): Promise<boolean> {
  const { rows } = await pool.query(
    'insert into trunkline.count_deltas (queue_id, added, removed) values ($1, 0, 0) returning id',
    [queueId],
  );
  for (let run = 1; run <= 5; run += 1) {
    await advanceCommitHorizon(connection);
  }
  const left = await pool.query('select from trunkline.count_deltas where id = $1', [rows[0].id]);
  return left.rowCount === 0;
}

async function expectToAdvance(queueId: string, connection?: Connection): Promise<void> {
  await expect.poll(() => advances(queueId, connection)).toBe(true);
}

async function expectOneMessage(queueId: string, isFifo = false): Promise<void> {
  await expectToAdvance(queueId);
  expect(await countMessages(pool, queueId)).toEqual({ visible: 1, inFlight: 0, delayed: 0 });
  expect(await (isFifo ? fifo.receive : receive)(pool, queueId)).toHaveLength(1);
}

it('passes a writer to Trunkline in another database, whose tables have the same OIDs', async () => {
  const session = await beginWriting(otherDatabase);
  await send(session, await createQueue(session), ['elsewhere']);
  await expectToAdvance(await createQueue(pool));
});

it('passes a transaction that wrote to its own tables and read every view', async () => {
  const queueId = await createQueue(pool, {}, 'read');
  await send(pool, queueId, ['a']);
  const session = await beginWriting();
  await session.query('insert into public.orders default values');
  const views = await pool.query(`select viewname from pg_views where schemaname = 'trunkline'`);
  for (const { viewname } of views.rows) {
    await session.query(`select * from trunkline.${viewname}`);
  }
  await session.query(
    `select trunkline.get_queue_attributes('read'), trunkline.message_peek('read')`,
  );
  await expectToAdvance(queueId);
});

it('waits for a transaction that it has passed, once that sends', async () => {
  const queueId = await createQueue(pool);
  const session = await beginWriting();
  await expectToAdvance(queueId);
  await send(session, queueId, ['late']);
  expect(await advances(queueId)).toBe(false);
  await session.query('commit');
  await expectOneMessage(queueId);
});

it('waits for a send in a savepoint, unless that is rolled back', async () => {
  const queueId = await createQueue(pool);
  const session = await beginWriting();
  await session.query('savepoint attempt');
  await send(session, queueId, ['undone']);
  expect(await advances(queueId)).toBe(false);
  await session.query('rollback to attempt');
  await expectToAdvance(queueId);
  await send(session, queueId, ['kept']);
  await session.query('release attempt');
  expect(await advances(queueId)).toBe(false);
  await session.query('commit');
  await expectOneMessage(queueId);
});

describe('waits for a writer that has read the clock and written nothing yet', () => {
  async function stall(queueId: string, write: (client: Client) => Promise<unknown>) {
    const [gate, writer] = [await openParty(database), await openParty(database)];
    await gate.client.query('begin; select pg_advisory_xact_lock(1)');
    await writer.client.query('set test.stalls = on');
    const [, hasAdvanced] = await Promise.all([
      write(writer.client),
      writer
        .untilBlocked()
        .then(() => advances(queueId))
        .finally(() => gate.commit()),
    ]);
    expect(hasAdvanced).toBe(false);
  }

  it('in a standard send', async () => {
    const queueId = await createQueue(pool);
    await stall(queueId, (client) => send(client, queueId, ['late']));
    await expectOneMessage(queueId);
  });

  it('in a FIFO send', async () => {
    const queueId = await fifo.createFifoQueue(pool);
    await stall(queueId, (client) => fifo.send(client, queueId, 'group', 'late'));
    await expectOneMessage(queueId, true);
  });

  it('in a visibility change', async () => {
    const queueId = await createQueue(pool);
    await send(pool, queueId, ['late']);
    const { receiptHandle } = await receiveOne(pool, queueId, { visibilityTimeoutSeconds: 600 });
    await stall(queueId, (client) =>
      changeVisibility(client, queueId, [{ receiptHandle, timeoutSeconds: 0 }]),
    );
    await expectOneMessage(queueId);
  });
});

it('waits for a prepared transaction only if it wrote to Trunkline', async (context) => {
  const { rows } = await pool.query('show max_prepared_transactions');
  context.skip(rows[0].max_prepared_transactions === '0', 'Prepared transactions are disabled.');
  const queueId = await createQueue(pool);

  async function whilePrepared(session: Client, check: () => Promise<void>): Promise<void> {
    const id = randomUUID();
    await session.query(`prepare transaction '${id}'`);
    await check().finally(() => pool.query(`commit prepared '${id}'`));
  }

  await whilePrepared(await beginWriting(), () => expectToAdvance(queueId));
  const sender = await beginWriting();
  await send(sender, queueId, ['late']);
  await whilePrepared(sender, () => expect(advances(queueId)).resolves.toBe(false));
  await expectOneMessage(queueId);
});

it('does not fold with a snapshot from before a writer committed', async () => {
  const queueId = await createQueue(pool);
  const sender = await beginWriting();
  await send(sender, queueId, ['late']);
  expect(await advances(queueId)).toBe(false);
  const maintenance = await openSession(database);
  await maintenance.query('begin isolation level repeatable read; select');
  await sender.query('commit');
  await advanceCommitHorizon(maintenance);
  await maintenance.query('commit');
  await expectOneMessage(queueId);
});

describe('as a role that cannot see the sessions of others', () => {
  async function openMaintenance(): Promise<Client> {
    const role = `maintainer_${randomUUID().slice(0, 8)}`;
    await pool.query(
      `create role ${role};
      grant usage on schema trunkline to ${role};
      grant all on all tables in schema trunkline to ${role};
      grant all on all sequences in schema trunkline to ${role};
      grant all on all routines in schema trunkline to ${role}`,
    );
    onTestFinished(() => pool.query(`drop owned by ${role}; drop role ${role}`).then(() => {}));
    return await openSessionAs(database, role);
  }

  it('tells writers from unrelated transactions', async () => {
    const [queueId, maintenance] = [await createQueue(pool), await openMaintenance()];
    const session = await beginWriting();
    await expectToAdvance(queueId, maintenance);
    await send(session, queueId, ['late']);
    expect(await advances(queueId, maintenance)).toBe(false);
  });

  it('waits for both if pg_locks is revoked', async () => {
    const [queueId, maintenance] = [await createQueue(pool), await openMaintenance()];
    await pool.query('revoke select on pg_locks from public');
    onTestFinished(() => pool.query('grant select on pg_locks to public').then(() => {}));
    await beginWriting();
    expect(await advances(queueId, maintenance)).toBe(false);
  });
});
