import { setImmediate } from 'node:timers/promises';
import type { QueryResultRow } from 'pg';
import { expect, it } from 'vitest';
import {
  forwardMessagesService,
  queuesToForward,
} from '../../../src/engine/maintenance/forward-messages.ts';
import type { BackgroundService } from '../../../src/engine/maintenance/maintenance.ts';
import { StatementRunner } from '../../../src/postgres/statements/statement.ts';
import { useDatabase } from '../../support/database.ts';
import { storedIn } from '../../support/dead-letters.ts';
import { createFifoQueue, sendAll } from '../../support/fifo-calls.ts';
import { createQueue, send } from '../../support/standard-calls.ts';
import { createPair, otherDatabase } from '../../support/transfers.ts';

const source = useDatabase();
const target = useDatabase();

const woken = new Set<string>();

let statementCount = 0;

/** Loses every seventh request and every eleventh response. */
class CutRunner extends StatementRunner {
  override async run<Row extends QueryResultRow>(text: string, values: unknown[]): Promise<Row[]> {
    const number = ++statementCount;
    const rows = number % 7 === 0 ? undefined : await super.run<Row>(text, values);
    if (rows === undefined || number % 11 === 0) {
      throw new Error('ECONNRESET');
    }
    return rows;
  }
}

function openService(Runner = StatementRunner): BackgroundService {
  const runner = new Runner(source.pool);
  return forwardMessagesService({
    source: runner,
    findQueues: queuesToForward(runner),
    target: new Runner(target.pool),
    sourceName: 'main',
    targetName: otherDatabase,
    onMessages: (queueId) => woken.add(queueId),
  });
}

it('runs soon while there is more, and else once a second', async () => {
  const { from, to } = await createPair(source.pool, target.pool, createQueue);
  const service = openService();
  expect(await service.runOnce()).toBe(1_000);
  await send(source.pool, from, ['one', 'two']);
  expect(await service.runOnce()).toBe(20);
  expect(woken).toContain(to);
  expect(await service.runOnce()).toBe(1_000);
});

it('transfers the messages of other queues when one is missing', async () => {
  const lost = await createPair(source.pool, target.pool, createQueue);
  const { from, to } = await createPair(source.pool, target.pool, createQueue);
  await target.pool.query('select trunkline._delete_queue($1)', [lost.to]);
  await send(source.pool, lost.from, ['one']);
  await send(source.pool, from, ['two']);
  await openService().runOnce();
  expect(await storedIn(target.pool, to)).toHaveLength(1);
});

it('transfers each message once, in order, while its connections are cut', async () => {
  const standard = await createPair(source.pool, target.pool, createQueue);
  const fifo = await createPair(source.pool, target.pool, createFifoQueue);
  const bodies = Array.from({ length: 1_500 }, (_, number) => `${number}`);
  await send(source.pool, standard.from, bodies);
  await sendAll(
    source.pool,
    fifo.from,
    bodies.map((body) => ({ group: `${Number(body) % 20}`, deduplicationId: body })),
  );

  let isOver = false;
  let failed = 0;
  const running = [openService(CutRunner), openService(CutRunner)].map(async (service) => {
    while (!isOver) {
      await service.runOnce().catch(() => {
        failed += 1;
      });
      await setImmediate();
    }
  });
  const arrived = async (queueId: string) =>
    (await storedIn(target.pool, queueId)).map(({ body }) => body);
  await expect
    .poll(
      async () => {
        // As after the time for which a server has taken a transfer.
        await source.pool.query(`update trunkline.transfers set taken_until = '-infinity'`);
        return [
          (await arrived(standard.to)).length,
          (await arrived(fifo.to)).length,
          (await storedIn(source.pool, standard.from, fifo.from)).length,
        ];
      },
      { interval: 1, timeout: 60_000 },
    )
    .toEqual([bodies.length, bodies.length, 0]);
  isOver = true;
  await Promise.all(running);

  expect(failed).toBeGreaterThan(5);
  expect((await arrived(standard.to)).toSorted()).toEqual(bodies.toSorted());
  const inOrder = (await arrived(fifo.to)).map(Number);
  expect(inOrder.toSorted((one, two) => (one % 20) - (two % 20))).toEqual(
    bodies.map(Number).toSorted((one, two) => (one % 20) - (two % 20)),
  );
});
