import { setTimeout as sleep } from 'node:timers/promises';
import type { QueryResultRow } from 'pg';
import { expect, it } from 'vitest';
import { mapDatabases, onlyDatabase } from '../../../src/config/database-settings.ts';
import {
  forwardMessagesService,
  queuesToForward,
} from '../../../src/engine/maintenance/forward-messages.ts';
import type { BackgroundService } from '../../../src/engine/maintenance/maintenance.ts';
import { ReconcileService } from '../../../src/engine/maintenance/reconcile.ts';
import { createQueueDatabase } from '../../../src/engine/queue-database.ts';
import { Databases } from '../../../src/engine/routing/databases.ts';
import { StatementRunner } from '../../../src/postgres/statements/statement.ts';
import { defaults } from '../../../src/sqs/defaults.ts';
import { useDatabase } from '../../support/database.ts';
import { storedIn } from '../../support/dead-letters.ts';
import { onlyItem } from '../../support/values.ts';

/** A FIFO queue that moves between two databases, while the servers fail again and again. */

const main = { name: 'main', database: useDatabase() };
const second = { name: 'second', database: useDatabase() };
type Place = typeof main;

const queueName = 'moving.fifo';
const senders = ['a', 'b', 'c', 'd'];

/** Fails before or after a statement, and repeats statements late. */
class UnreliableRunner extends StatementRunner {
  override async run<Row extends QueryResultRow>(text: string, values: unknown[]): Promise<Row[]> {
    const fate = Math.random();
    if (fate < 0.05) {
      throw new Error('ECONNRESET before the statement');
    }
    if (fate > 0.9) {
      late.push(
        sleep(1_000 * Math.random()).then(() => Promise.allSettled([super.run(text, values)])),
      );
    }
    const rows = await super.run<Row>(text, values);
    if (fate < 0.1) {
      throw new Error('ECONNRESET after the statement');
    }
    return rows;
  }
}

const late: Promise<unknown>[] = [];

/** The services of a server that have to do with moves. */
function openServices(): BackgroundService[] {
  const all = mapDatabases([main, second], ({ name, database: { pool } }) => ({
    ...createQueueDatabase(
      { ...onlyDatabase, name },
      { requests: pool, polling: pool, maintenance: pool },
      { ...defaults, warn() {} },
    ),
    statements: new UnreliableRunner(pool),
  }));
  const forwarders = all.map((source) => {
    const target = onlyItem(all.filter((other) => other !== source));
    return forwardMessagesService({
      source: source.statements,
      findQueues: queuesToForward(source.statements),
      sourceName: source.name,
      target: target.statements,
      targetName: target.name,
      onMessages() {},
    });
  });
  // A new one each time, as after a restart, so that it checks for changes at once.
  const runOnce = () => new ReconcileService(new Databases(all), () => {}).runOnce();
  return [...forwarders, { name: 'reconcile queues', runOnce }];
}

async function move(from: Place, to: Place): Promise<void> {
  const atHome = 'from trunkline.queues where forwards_to is null';
  await from.database.pool.query(`select trunkline._queue_to_move(id, $1) ${atHome}`, [to.name]);
  await expect
    .poll(async () => (await to.database.pool.query(`select ${atHome}`)).rowCount)
    .toBe(1);
}

/** Sends numbers to a group in transactions that are rolled back at times. Returns the next number. */
async function sendUntil(isOver: () => boolean, { database }: Place, group: string, first: number) {
  let number = first;
  const client = await database.pool.connect();
  while (!isOver()) {
    const isCommitted = Math.random() < 0.8;
    await client.query('begin');
    for (const next of [number, number + 1]) {
      await client.query(
        `select trunkline.send_message(
          $1, $2::text, message_group_id => $3, message_deduplication_id => $2
        )`,
        [queueName, `${group}-${next}`, group],
      );
    }
    await client.query(isCommitted ? 'commit' : 'rollback');
    number += isCommitted ? 2 : 0;
    await sleep(5);
  }
  client.release();
  return number;
}

it('brings each message once, in order, whatever step fails, is repeated, or comes late', async () => {
  await main.database.pool.query('select trunkline.create_queue($1, $2)', [
    queueName,
    { FifoQueue: 'true' },
  ]);
  const next = new Map(senders.map((group) => [group, 0]));
  let isOver = false;
  const running = [...openServices(), ...openServices()].map(async (service) => {
    while (!isOver) {
      await service.runOnce().catch(() => {});
      await sleep(5);
    }
  });

  for (const [from, to] of [
    [main, second],
    [second, main],
    [main, second],
  ] as const) {
    await move(from, to);
    let hasMoved = false;
    const sending = senders.map(async (group) =>
      next.set(group, await sendUntil(() => hasMoved, to, group, next.get(group) ?? 0)),
    );
    const left = async () => {
      for (const { database } of [from, to]) {
        await database.pool.query(`update trunkline.transfers set taken_until = '-infinity'`);
      }
      const { rows } = await to.database.pool.query(
        'select name from trunkline.queues where moves_from is not null or detour_id is not null',
      );
      return rows;
    };
    await expect.poll(left).toEqual([]);
    hasMoved = true;
    await Promise.all(sending);
  }
  isOver = true;
  await Promise.all([...running, ...late]);

  const { rows } = await second.database.pool.query(
    'select id from trunkline.queues where name = $1 and forwards_to is null',
    [queueName],
  );
  const stored = (await storedIn(second.database.pool, onlyItem(rows).id)).map(({ body }) => body);
  for (const [group, count] of next) {
    const expected = Array.from({ length: count }, (_, number) => `${group}-${number}`);
    expect(stored.filter((body) => body.startsWith(group))).toEqual(expected);
  }
});
