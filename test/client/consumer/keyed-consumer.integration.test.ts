import { Pool } from 'pg';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { DatabaseSource, Trunkline } from '../../../src/client/index.ts';
import { gate, startConsumer } from '../../support/consuming.ts';
import { useDatabase } from '../../support/database.ts';
import { stricterLevels } from '../../support/isolation.ts';

const database = useDatabase();
const trunkline = new Trunkline(database.pool);
const patiently = { timeout: 60_000 };

beforeAll(() =>
  database.pool.query(
    `create table sources (name text primary key, version integer not null default 0);
    create table results (name text, version integer)`,
  ),
);

let lastQueue = 0;
async function openQueue(): Promise<string> {
  const queueName = `keyed-${++lastQueue}`;
  await trunkline.createQueue({ queueName });
  await database.pool.query('insert into sources values ($1)', [queueName]);
  return queueName;
}

async function stored(queueName: string, condition = 'true'): Promise<string[]> {
  const { rows } = await database.pool.query(
    `select body from trunkline.messages
    where queue_id = (select id from trunkline.queues where name = $1) and ${condition} order by body`,
    [queueName],
  );
  return rows.map(({ body }) => body);
}

describe.each(['read committed', ...stricterLevels])('With a pool of two under %s', (level) => {
  function openSource(queueName: string) {
    const options = `-c default_transaction_isolation=${level.replace(' ', '\\ ')}`;
    const pool = new Pool({ connectionString: database.url, max: 2, options });
    onTestFinished(() => pool.end());
    const own = new Trunkline(pool);
    return { own, source: new DatabaseSource(own, queueName) };
  }

  it.each(['keep', 'replace'] as const)(
    'a handler that sends its own key sees the last %s of overlapping senders',
    async (onConflict) => {
      const queueName = await openQueue();
      const { own, source } = openSource(queueName);
      const request = { queueName, messageKey: 'key', messageBody: 'changed', onConflict };
      const { errors } = startConsumer({
        source,
        async transactionalHandler({ body }, transaction) {
          await transaction.query('insert into results select * from sources where name = $1', [
            queueName,
          ]);
          if (body === 'changed') {
            await own.sendKeyedMessage({ ...request, messageBody: 'again' }, transaction);
          }
        },
      });
      const change = async () => {
        for (let count = 0; count < 10; count++) {
          await trunkline.transaction(async (transaction) => {
            await transaction.query('update sources set version = version + 1 where name = $1', [
              queueName,
            ]);
            await trunkline.sendKeyedMessage(request, transaction);
            await transaction.query('select pg_sleep(0.03)');
          });
        }
      };
      await Promise.all([change(), change(), change()]);
      await expect.poll(() => stored(queueName), patiently).toEqual([]);
      const { rows } = await database.pool.query(
        'select max(version) from results where name = $1',
        [queueName],
      );
      expect([rows, errors]).toEqual([[{ max: 30 }], []]);
    },
  );

  it('calls without a transaction do not conflict', async () => {
    const queueName = await openQueue();
    const { own } = openSource(queueName);
    const key = { queueName, messageKey: 'key' };
    await Promise.all(
      Array.from({ length: 30 }, (_, index) =>
        index % 10 === 5
          ? own.cancelKeyedMessage(key)
          : own.sendKeyedMessage({ ...key, messageBody: 'body' }),
      ),
    );
    await own.cancelKeyedMessage(key);
    expect(await stored(queueName)).toEqual([]);
  });
});

it('a message that was prefetched and given back runs beside the next one of its key', async () => {
  const queueName = await openQueue();
  const send = (messageKey: string, messageBody: string) =>
    trunkline.sendKeyedMessage({ queueName, messageKey, messageBody, onConflict: 'replace' });
  await send('key', 'given back');
  const [message] = await trunkline.receiveMessages({ queueName });
  await database.pool.query('select trunkline._release_messages_for_consumer($1, $2, 0, true)', [
    queueName,
    [message?.receiptHandle],
  ]);
  expect(await send('key', 'replaced')).toMatchObject({ outcome: 'sent' });
  expect(await send('key', 'next')).toMatchObject({ outcome: 'replaced' });

  const first = gate();
  const { saw, history } = startConsumer({
    source: new DatabaseSource(trunkline, queueName),
    concurrency: 1,
    handler: () => first.opened,
  });
  await expect
    .poll(() => stored(queueName, 'receipt_nonce is not null'), patiently)
    .toContain('given back');
  first.open();
  await saw('deleted next');
  expect(history.filter((entry) => entry.startsWith('handled'))).toEqual([
    'handled given back',
    'handled next',
  ]);
});
