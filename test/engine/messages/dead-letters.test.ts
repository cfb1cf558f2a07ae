import { expect, it } from 'vitest';
import { Messages } from '../../../src/engine/messages/messages.ts';
import { StatementRunner } from '../../../src/postgres/statements/statement.ts';
import type { Queue } from '../../../src/postgres/stores/queue-store.ts';
import { useDatabase } from '../../support/database.ts';
import { nameDeadLetterQueue } from '../../support/dead-letters.ts';
import * as fifo from '../../support/fifo-calls.ts';
import * as standard from '../../support/standard-calls.ts';
import { requireDefined } from '../../support/values.ts';

const database = useDatabase();
const { pool } = database;

interface Subject {
  source: Queue;
  target: string;
  messages: Messages;
  /** Queues whose waiting polls were woken. */
  woken: string[];
}

async function createSubject(isFifo: boolean): Promise<Subject> {
  const create = () => (isFifo ? fifo.createFifoQueue(pool) : standard.createQueue(pool));
  const [id, target] = [await create(), await create()];
  await nameDeadLetterQueue(pool, id, target, 1);
  const woken: string[] = [];
  const messages = new Messages(new StatementRunner(pool), {
    inFlightLimits: { standard: 120_000, fifo: 20_000 },
    onMessages: (queueId) => woken.push(queueId),
  });
  const { rows } = await pool.query(
    'select account_id as "accountId", name from trunkline.queues where id = $1',
    [id],
  );
  const source = { ...rows[0], id, isFifo, maximumMessageSizeBytes: 1_048_576 } as Queue;
  return { source, target, messages, woken };
}

const isWanted = () => true;

function request(limit: number, visibilityTimeoutSeconds = 0) {
  return { limit, visibilityTimeoutSeconds, attemptId: undefined };
}

it.each([false, true])(
  'wakes polls of the dead-letter queue, and goes on until there is a message (FIFO: %s)',
  async (isFifo) => {
    const { source, target, messages, woken } = await createSubject(isFifo);
    const send = (body: string) =>
      isFifo ? fifo.send(pool, source.id, body, body) : standard.send(pool, source.id, [body]);
    await send('dead');
    expect(await messages.receive(source, request(10), isWanted)).toHaveLength(1);
    expect(woken).toEqual([]);
    expect(await messages.receive(source, request(10), isWanted)).toEqual([]);
    expect(woken).toEqual([target]);
    await send('alive');
    expect(await messages.receive(source, request(10), isWanted)).toHaveLength(1);
    expect(woken).toEqual([target]);
  },
);

it.each([false, true])(
  'shares out what is left among several receives (FIFO: %s)',
  async (isFifo) => {
    const { source, target, messages, woken } = await createSubject(isFifo);
    const send = (bodies: readonly string[]) =>
      isFifo
        ? fifo.sendAll(
            pool,
            source.id,
            bodies.map((body) => ({ group: body, deduplicationId: body })),
          )
        : standard.send(pool, source.id, bodies);
    await send(Array.from({ length: 20 }, (_, index) => `dead ${index}`));
    await messages.receive(source, request(100), isWanted);
    await send(Array.from({ length: 30 }, (_, index) => `alive ${index}`));
    // The first goes alone. The others arrive while it runs, and share a statement.
    const received = await Promise.all(
      Array.from({ length: 5 }, () => messages.receive(source, request(10, 30), isWanted)),
    );
    const bodies = received.flatMap((some) => some.map(({ body }) => body));
    expect(bodies.sort()).toEqual(
      Array.from({ length: 30 }, (_, index) => `alive ${index}`).sort(),
    );
    expect(Math.max(...received.map((some) => some.length))).toBe(10);
    // The source's polls are woken too, since a receive that moved messages returns fewer than there are.
    expect(new Set(woken)).toEqual(new Set([source.id, target]));
    const { rows } = await pool.query('select from trunkline.messages where queue_id = $1', [
      requireDefined(target),
    ]);
    expect(rows).toHaveLength(20);
  },
);
