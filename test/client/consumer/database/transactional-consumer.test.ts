import { Kysely, PostgresDialect } from 'kysely';
import { Pool, type PoolClient } from 'pg';
import postgres from 'postgres';
import { beforeAll, describe, expect, it } from 'vitest';
import { DatabaseSource, fromPostgresJs, Trunkline } from '../../../../src/client/index.ts';
import { gate, startConsumer } from '../../../support/consuming.ts';
import { useDatabase } from '../../../support/database.ts';
import { openSession } from '../../../support/sessions.ts';

const database = useDatabase();
const queueName = 'work';
const trunkline = new Trunkline(database.pool);
const source = new DatabaseSource(trunkline, queueName);

beforeAll(async () => {
  await trunkline.createQueue({ queueName });
  await database.pool.query('create table effects (name text not null)');
});

async function effects(): Promise<string[]> {
  const { rows } = await database.pool.query<{ name: string }>('select name from effects');
  await database.pool.query('delete from effects');
  return rows.map(({ name }) => name);
}

async function messagesLeft(): Promise<number> {
  const { rows } = await database.pool.query<{ count: number }>(
    'select count(*)::integer as count from trunkline.messages',
  );
  return rows[0]?.count ?? 0;
}

/** Ends the process of a connection that is not in a query, and waits until the client has heard. */
async function terminate(client: PoolClient): Promise<void> {
  const { rows } = await client.query('select pg_backend_pid() as pid');
  // Not `once` of node:events, which listens to 'error' as well and so would hide that nobody else does.
  const heard = new Promise<void>((resolve) => client.once('end', () => resolve()));
  await database.pool.query('select pg_terminate_backend($1::integer)', [rows[0]?.pid]);
  await heard;
}

describe('A transaction of the library', () => {
  it('rejects when its connection is terminated between two statements, and drops the connection', async () => {
    const pool = new Pool({ connectionString: database.url, max: 1 });
    pool.on('error', () => {});
    const work = new Trunkline(pool).transaction(terminate);
    await expect(work).rejects.toMatchObject({ code: '57P01' });
    expect((await pool.query('select 1 as one')).rows).toEqual([{ one: 1 }]);
    await pool.end();
  });
});

describe('A transactional handler', () => {
  it('commits the effects of a handler together with the deletion', async () => {
    await trunkline.sendMessage({ queueName, messageBody: 'once' });
    const { history, saw } = startConsumer({
      source,
      transactionalHandler: async ({ body }, client) => {
        await client.query('insert into effects values ($1)', [body]);
      },
    });
    await saw('deleted once');
    expect(history).toEqual(['handled once', 'deleted once']);
    expect(await effects()).toEqual(['once']);
    expect(await messagesLeft()).toBe(0);
  });

  it('leaves no effect of a failed handler, and calls it again', async () => {
    await trunkline.sendMessage({ queueName, messageBody: 'retried' });
    const { history, saw } = startConsumer({
      source,
      transactionalHandler: async ({ receiveCount }, client) => {
        await client.query('insert into effects values ($1)', [`attempt ${receiveCount}`]);
        if (receiveCount === 1) {
          throw new Error('not yet');
        }
      },
    });
    await saw('deleted retried');
    expect(history).toEqual(['failed retried', 'handled retried', 'deleted retried']);
    expect(await effects()).toEqual(['attempt 2']);
  });

  it('leaves no effect of a handler when the commit fails', async () => {
    await database.pool.query(
      'create table taken (name text, unique (name) deferrable initially deferred)',
    );
    await database.pool.query(`insert into taken values ('name')`);
    await trunkline.sendMessage({ queueName, messageBody: 'late refusal' });
    const { history, saw } = startConsumer({
      source,
      transactionalHandler: async ({ receiveCount }, client) => {
        await client.query('insert into effects values ($1)', [`attempt ${receiveCount}`]);
        if (receiveCount === 1) {
          await client.query(`insert into taken values ('name')`);
        }
      },
    });
    await saw('deleted late refusal');
    expect(history).toEqual([
      'failed late refusal',
      'handled late refusal',
      'deleted late refusal',
    ]);
    expect(await effects()).toEqual(['attempt 2']);
  });

  it('leaves no effect of a handler when another receive has the message by then', async () => {
    await trunkline.sendMessage({ queueName, messageBody: 'slow' });
    const { saw, history } = startConsumer({
      source,
      transactionalHandler: async ({ receiptHandle, receiveCount }, client) => {
        await client.query('insert into effects values ($1)', [`receive ${receiveCount}`]);
        if (receiveCount === 1) {
          // As if its visibility timeout had passed and another worker had received it.
          // In one transaction, so that this consumer does not come between.
          const other = await openSession(database);
          await other.query('begin');
          await other.query('select trunkline.change_message_visibility($1, $2, 0)', [
            queueName,
            receiptHandle,
          ]);
          const again = await other.query(
            'select body from trunkline.receive_message($1, visibility_timeout => 1)',
            [queueName],
          );
          await other.query('commit');
          expect(again.rows).toEqual([{ body: 'slow' }]);
        }
      },
    });
    await saw('stale slow');
    await saw('deleted slow');
    expect(history).toEqual(['stale slow', 'handled slow', 'deleted slow']);
    expect(await effects()).toEqual(['receive 3']);
  });

  it('rolls back what a handler does after it was aborted', async () => {
    await trunkline.sendMessage({ queueName, messageBody: 'abandoned' });
    const begun = gate();
    const finish = gate();
    const { consumer } = startConsumer({
      source,
      transactionalHandler: async (_message, client) => {
        await client.query(`insert into effects values ('abandoned')`);
        begun.open();
        await finish.opened;
      },
    });
    await begun.opened;
    await consumer.stop();
    finish.open();
    // The handler's connection returns to the pool when its transaction has ended.
    await expect.poll(() => database.pool.totalCount - database.pool.idleCount).toBe(0);
    expect(await effects()).toEqual([]);
    const [message] = await trunkline.receiveMessages({ queueName });
    expect(message).toMatchObject({ body: 'abandoned', receiveCount: 1 });
    await trunkline.deleteMessage({ queueName, receiptHandle: String(message?.receiptHandle) });
  });

  it('fails a handler whose connection is terminated between two statements, and calls it again', async () => {
    const pool = new Pool({ connectionString: database.url, max: 3 });
    pool.on('error', () => {});
    const queues = new Trunkline(pool);
    await queues.sendMessage({ queueName, messageBody: 'cut off' });
    const failures: unknown[] = [];
    const { consumer, saw, history } = startConsumer({
      source: new DatabaseSource(queues, queueName),
      transactionalHandler: async ({ receiveCount }, client) => {
        await client.query('insert into effects values ($1)', [`attempt ${receiveCount}`]);
        if (receiveCount === 1) {
          await terminate(client);
        }
      },
    });
    consumer.on('failed', (_message, error) => failures.push(error));
    await saw('deleted cut off');
    await consumer.stop();
    await pool.end();
    expect(history).toEqual(['failed cut off', 'handled cut off', 'deleted cut off']);
    expect(failures).toMatchObject([{ code: '57P01' }]);
    expect(await effects()).toEqual(['attempt 2']);
  });

  it('gives the handler a transaction of Kysely or postgres.js where the library was constructed with that', async () => {
    const kysely = new Kysely<{ effects: { name: string } }>({
      dialect: new PostgresDialect({ pool: database.pool }),
    });
    await trunkline.sendMessage({ queueName, messageBody: 'by Kysely' });
    const first = startConsumer({
      source: new DatabaseSource(new Trunkline(kysely), queueName),
      transactionalHandler: async ({ body }, transaction) => {
        await transaction.insertInto('effects').values({ name: body }).execute();
      },
    });
    await first.saw('deleted by Kysely');
    await first.consumer.stop();

    const sql = postgres(database.url, { max: 3 });
    await trunkline.sendMessage({ queueName, messageBody: 'by postgres.js' });
    const second = startConsumer({
      source: new DatabaseSource(new Trunkline(fromPostgresJs(sql)), queueName),
      transactionalHandler: async ({ body }, transaction) => {
        await transaction`insert into effects values (${body})`;
      },
    });
    await second.saw('deleted by postgres.js');
    await second.consumer.stop();
    await sql.end();
    expect(await effects()).toEqual(['by Kysely', 'by postgres.js']);
  });
});
