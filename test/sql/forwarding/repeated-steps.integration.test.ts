import { expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { storedIn, totalsOf } from '../../support/dead-letters.ts';
import * as fifo from '../../support/fifo-calls.ts';
import type { Connection } from '../../support/sessions.ts';
import * as standard from '../../support/standard-calls.ts';
import {
  createPair,
  nextTransfer,
  storeTransfer,
  type Transfer,
  transferAll,
} from '../../support/transfers.ts';

const source = useDatabase().pool;
const target = useDatabase().pool;

const servers = 4;
const senders = 6;
const sendsEach = 60;

/** Sends in transactions that are long, or rolled back, at times. Returns the bodies that were committed. */
async function sendMany(
  send: (connection: Connection, bodies: string[]) => Promise<unknown>,
  sender: number,
): Promise<string[]> {
  const committed: string[] = [];
  const client = await source.connect();
  for (let number = 0; number < sendsEach; number += 1) {
    const bodies = ['first', 'second'].map((place) => `${sender} ${number} ${place}`);
    const isCommitted = Math.random() < 0.8;
    await client.query('begin');
    for (const body of bodies) {
      await send(client, [body]);
    }
    await client.query(isCommitted ? 'commit' : 'rollback');
    committed.push(...(isCommitted ? bodies : []));
  }
  client.release();
  return committed;
}

/** Does the steps of a transfer as servers that are killed after any of them, or are slow and do them too late. */
async function transferUntil(queueId: string, isOver: () => boolean): Promise<void> {
  const earlier: Transfer[] = [];
  let stored: Transfer | undefined;
  while (!isOver()) {
    const transfer = await nextTransfer(source, queueId, { stored, limit: 7 });
    stored = undefined;
    if (transfer === undefined || Math.random() < 0.2) {
      continue;
    }
    earlier.push(transfer);
    const late = earlier[Math.floor(Math.random() * earlier.length)];
    const [outcome] = await Promise.all([
      storeTransfer(target, transfer),
      late && Math.random() < 0.2 && storeTransfer(target, late),
    ]);
    stored = outcome === 'stored' && Math.random() < 0.8 ? transfer : undefined;
  }
}

it.each([
  {
    kind: 'standard',
    create: (connection: Connection) => standard.createQueue(connection),
    send: (connection: Connection, queueId: string, bodies: string[]) =>
      standard.send(connection, queueId, bodies),
  },
  {
    kind: 'FIFO',
    create: (connection: Connection) => fifo.createFifoQueue(connection),
    // Each sender has a group of its own, so the order of its sends is known.
    send: (connection: Connection, queueId: string, bodies: string[]) =>
      fifo.sendAll(
        connection,
        queueId,
        bodies.map((body) => ({ group: body.split(' ')[0] ?? '', deduplicationId: body })),
      ),
  },
])(
  'each message of a $kind queue arrives once, whatever step is repeated',
  async ({ kind, create, send }) => {
    const { from, to } = await createPair(source, target, create);
    let isOver = false;
    const transferring = Promise.all(
      Array.from({ length: servers }, () => transferUntil(from, () => isOver)),
    );
    const sent = await Promise.all(
      Array.from({ length: senders }, (_, sender) =>
        sendMany((connection, bodies) => send(connection, from, bodies), sender),
      ),
    ).finally(() => {
      isOver = true;
    });
    await transferring;
    await transferAll(source, target, from);

    const arrived = (await storedIn(target, to)).map(({ body }) => body);
    expect(arrived.toSorted()).toEqual(sent.flat().toSorted());
    if (kind === 'FIFO') {
      const bySender = sent.map((_, sender) =>
        arrived.filter((body) => body.startsWith(`${sender} `)),
      );
      expect(bySender).toEqual(sent);
    }
    const count = sent.flat().length;
    expect(await totalsOf(source, from)).toEqual({ added: count, removed: count });
    expect(await totalsOf(target, to)).toEqual({ added: count, removed: 0 });
  },
);
