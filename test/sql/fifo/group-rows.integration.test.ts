import { randomUUID } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import {
  advanceCommitHorizon,
  reapFifoHistory,
  rescanLowWaterMarks,
} from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import {
  createFifoQueue,
  deleteAll,
  groupRows,
  receive,
  receiveBodies,
  send,
  sendAll,
  sendInSql,
} from '../../support/fifo-calls.ts';
import { type Connection, openParty } from '../../support/sessions.ts';
import { busy, handlesOf, queueWithHeadInFlight } from './interleavings.ts';

const database = useDatabase();
const { pool } = database;

describe('The row of a message group', () => {
  const callers = [
    { caller: 'the server', isAutocommit: true },
    { caller: 'an application', isAutocommit: false },
  ];
  const senders = [
    { path: 'batch', sendOne: send },
    {
      path: 'single',
      sendOne: (connection: Connection, queueId: string, group: string, deduplicationId: string) =>
        sendInSql(connection, queueId, { group, deduplicationId }),
    },
  ];

  it.each(callers)(
    'keeps the row of a group after $caller deletes the last message while a send is uncommitted',
    async ({ isAutocommit }) => {
      const { queueId, head } = await queueWithHeadInFlight(pool, '1');
      const ann = await openParty(database);
      await ann.begin();
      await send(ann.client, queueId, 'g', '2');
      expect(await deleteAll(pool, queueId, [head.receiptHandle], { isAutocommit })).toEqual([
        'deleted',
      ]);
      await reapFifoHistory(pool, 1_000);
      expect(await receive(pool, queueId)).toEqual([]);
      await ann.commit();
      expect(await receiveBodies(pool, queueId)).toEqual(['2']);
      await send(pool, queueId, 'g', '3');
      expect(await receive(pool, queueId)).toEqual([]);
    },
  );

  it.each(callers)(
    'confirms a group empty after $caller deletes the last message and the send rolls back, and removes it a minute later',
    async ({ isAutocommit }) => {
      const { queueId, head } = await queueWithHeadInFlight(pool, '1');
      const ann = await openParty(database);
      await ann.begin();
      await send(ann.client, queueId, 'g', '2');
      await deleteAll(pool, queueId, [head.receiptHandle], { isAutocommit });
      await ann.rollback();
      expect(await groupRows(pool, queueId)).toEqual({ g: 'emptied' });
      await reapFifoHistory(pool, 1_000);
      expect(await groupRows(pool, queueId)).toEqual({ g: 'empty' });
      await reapFifoHistory(pool, 1_000, new Date(Date.now() + 50_000));
      expect(await groupRows(pool, queueId)).toEqual({ g: 'empty' });
      await reapFifoHistory(pool, 1_000, new Date(Date.now() + 61_000));
      expect(await groupRows(pool, queueId)).toEqual({});
      await send(pool, queueId, 'g', '3');
      expect(await receiveBodies(pool, queueId)).toEqual(['3']);
    },
  );

  it('confirms a group empty at once when the server deletes the last message, and later otherwise', async () => {
    for (const { isAutocommit } of callers) {
      const { queueId, head } = await queueWithHeadInFlight(pool, '1');
      await deleteAll(pool, queueId, [head.receiptHandle], { isAutocommit });
      expect(await groupRows(pool, queueId)).toEqual({
        g: isAutocommit ? 'empty' : 'emptied',
      });
    }
  });

  it.each(['commits', 'rolls back'] as const)(
    'makes a send wait for the deletion that empties its group and then %s',
    async (end) => {
      const { queueId, head } = await queueWithHeadInFlight(pool, '1');
      const [ann, bob] = [await openParty(database), await openParty(database)];
      await ann.begin();
      await deleteAll(ann.client, queueId, [head.receiptHandle], { isAutocommit: true });
      await expect(send(pool, queueId, 'g', '2', { isAutocommit: true })).resolves.toMatchObject(
        busy,
      );
      const sent = send(bob.client, queueId, 'g', '2');
      await bob.untilBlocked();
      await (end === 'commits' ? ann.commit() : ann.rollback());
      await sent;
      const later = new Date(Date.now() + 60_000);
      expect(await receiveBodies(pool, queueId, { now: later })).toEqual(
        end === 'commits' ? ['2'] : ['1', '2'],
      );
    },
  );

  it('uses an emptied group again in a receive when the send could not do so', async () => {
    const { queueId, head } = await queueWithHeadInFlight(pool, '1');
    const ann = await openParty(database);
    await ann.begin();
    await deleteAll(ann.client, queueId, [head.receiptHandle]);
    // Ann's deletion is not committed, so to this send the group is in use.
    await send(pool, queueId, 'g', '2');
    expect(await receive(pool, queueId)).toEqual([]);
    await ann.commit();
    await send(pool, queueId, 'g', '3');
    expect(await receiveBodies(pool, queueId, { limit: 1 })).toEqual(['2']);
    expect(await receive(pool, queueId)).toEqual([]);
  });

  it.each(senders)(
    'does not delay a $path send for an emptied group that a consumer has locked',
    async ({ sendOne }) => {
      const { queueId, head } = await queueWithHeadInFlight(pool, '1');
      await deleteAll(pool, queueId, [head.receiptHandle]);
      const ann = await openParty(database);
      await ann.begin();
      await ann.client.query(
        'select from trunkline.message_groups where queue_id = $1 for update',
        [queueId],
      );
      await sendOne(pool, queueId, 'g', '2');
      await send(pool, queueId, 'g', '3', { isAutocommit: true });
      await ann.commit();
      expect(await receiveBodies(pool, queueId)).toEqual(['2', '3']);
    },
  );

  /** Group g is emptied and has message 2, which was sent before and committed after. */
  async function queueWithEmptiedGroup() {
    const { queueId, head } = await queueWithHeadInFlight(pool, '1');
    const ann = await openParty(database);
    await ann.begin();
    await send(ann.client, queueId, 'g', '2');
    await deleteAll(pool, queueId, [head.receiptHandle], { isAutocommit: true });
    await ann.commit();
    return queueId;
  }

  it('does not remove an emptied group that has a message', async () => {
    const queueId = await queueWithEmptiedGroup();
    await reapFifoHistory(pool, 1_000);
    expect(await groupRows(pool, queueId)).toEqual({ g: 'in use' });
    expect(await receiveBodies(pool, queueId)).toEqual(['2']);
  });

  it.each(senders)(
    'gives consumers the messages of an emptied group while a $path send is open',
    async ({ sendOne }) => {
      const queueId = await queueWithEmptiedGroup();
      const bob = await openParty(database);
      await bob.begin();
      await sendOne(bob.client, queueId, 'g', '3');
      expect(await receiveBodies(pool, queueId)).toEqual(['2']);
      await bob.commit();
      expect(await receive(pool, queueId)).toEqual([]);
    },
  );

  it('receives from an emptied group with a message on a busy queue', async () => {
    const queueId = await queueWithEmptiedGroup();
    for (const group of ['h', 'i', 'j']) {
      await send(pool, queueId, group, group);
    }
    const seen = new Set<string>();
    for (let round = 0; round < 20; round += 1) {
      await reapFifoHistory(pool, 1_000);
      const options = { limit: 1, visibilityTimeoutSeconds: 0 };
      seen.add(String(await receiveBodies(pool, queueId, options)));
    }
    expect([...seen].sort()).toEqual(['2', 'h', 'i', 'j']);
  });

  it('orders an emptied group by its first message when a later one is delayed', async () => {
    const queueId = await queueWithEmptiedGroup();
    await pool.query('update trunkline.queues set delay_seconds = 900 where id = $1', [queueId]);
    await send(pool, queueId, 'g', 'delayed', { isAutocommit: true });
    expect(await receiveBodies(pool, queueId)).toEqual(['2']);
  });

  it('reopens the empty groups of a batch at their first messages, but not for a duplicate', async () => {
    const queueId = await createFifoQueue(pool);
    const messages = (...ids: string[]) =>
      ids.map((id) => ({ group: id.charAt(0), deduplicationId: id }));
    await sendAll(pool, queueId, messages('a1', 'b1', 'c1', 'd1'));
    const handles = handlesOf(await receive(pool, queueId));
    await deleteAll(pool, queueId, handles.slice(0, 3));
    await deleteAll(pool, queueId, handles.slice(3), { isAutocommit: true });
    await sendAll(pool, queueId, messages('b2', 'a1', 'a2', 'c1', 'b3', 'd2', 'e1'));
    expect(await groupRows(pool, queueId)).toEqual({
      a: 'in use',
      b: 'in use',
      c: 'emptied',
      d: 'in use',
      e: 'in use',
    });
    const bodies = await receiveBodies(pool, queueId);
    expect(bodies.sort()).toEqual(['a2', 'b2', 'b3', 'd2', 'e1']);
  });

  it('uses a group that is confirmed empty again for a send, in order', async () => {
    const { queueId, head } = await queueWithHeadInFlight(pool, '1');
    await deleteAll(pool, queueId, [head.receiptHandle], { isAutocommit: true });
    await send(pool, queueId, 'g', '2');
    await send(pool, queueId, 'g', '3');
    expect(await groupRows(pool, queueId)).toEqual({ g: 'in use' });
    expect(await receiveBodies(pool, queueId)).toEqual(['2', '3']);
  });

  it.each(
    senders.flatMap((sender) => ['commits', 'rolls back'].map((end) => ({ ...sender, end }))),
  )(
    'gives consumers a $path send to an empty group while a second deletion of its last message $end',
    async ({ sendOne, end }) => {
      const { queueId, head } = await queueWithHeadInFlight(pool, '1');
      const [ann, bob, eve] = [
        await openParty(database),
        await openParty(database),
        await openParty(database),
      ];
      await ann.begin();
      await deleteAll(ann.client, queueId, [head.receiptHandle], { isAutocommit: true });
      await bob.begin();
      const second = deleteAll(bob.client, queueId, [head.receiptHandle]);
      await bob.untilBlocked();
      await ann.commit();
      expect(await second).toEqual(['missing']);

      await expect(send(pool, queueId, 'g', '2', { isAutocommit: true })).rejects.toMatchObject({
        code: '55P03',
      });
      const sent = sendOne(eve.client, queueId, 'g', '2');
      await eve.untilBlocked();
      await (end === 'commits' ? bob.commit() : bob.rollback());
      await sent;
      expect(await receiveBodies(pool, queueId)).toEqual(['2']);
    },
  );

  it('does not remove a group that was confirmed empty and is in use again', async () => {
    const { queueId, head } = await queueWithHeadInFlight(pool, '1');
    await deleteAll(pool, queueId, [head.receiptHandle], { isAutocommit: true });
    const ann = await openParty(database);
    await ann.begin();
    await send(ann.client, queueId, 'g', '2');
    await reapFifoHistory(pool, 1_000, new Date(Date.now() + 61_000));
    await ann.commit();
    await reapFifoHistory(pool, 1_000, new Date(Date.now() + 61_000));
    expect(await groupRows(pool, queueId)).toEqual({ g: 'in use' });
    expect(await receiveBodies(pool, queueId)).toEqual(['2']);
  });

  it.each(['commits', 'rolls back'] as const)(
    'makes a send wait for the removal of its group, which then %s',
    async (end) => {
      const { queueId, head } = await queueWithHeadInFlight(pool, '1');
      await deleteAll(pool, queueId, [head.receiptHandle], { isAutocommit: true });
      const [ann, bob] = [await openParty(database), await openParty(database)];
      await ann.begin();
      await reapFifoHistory(ann.client, 1_000, new Date(Date.now() + 61_000));
      expect(await groupRows(ann.client, queueId)).toEqual({});
      const sent = send(bob.client, queueId, 'g', '2');
      await bob.untilBlocked();
      await (end === 'commits' ? ann.commit() : ann.rollback());
      await sent;
      expect(await receiveBodies(pool, queueId)).toEqual(['2']);
    },
  );

  /** Moves the low-water marks on as far as they may go. */
  async function moveMarks(queueId: string): Promise<void> {
    for (let round = 0; round < 5; round += 1) {
      await send(pool, queueId, 'h', `passing ${randomUUID()}`);
      await advanceCommitHorizon(pool);
    }
  }

  it('finds a message in an emptied group when the low-water marks have moved on', async () => {
    const queueId = await createFifoQueue(pool);
    await send(pool, queueId, 'g', '1');
    const [head] = await receive(pool, queueId);
    const ann = await openParty(database);
    await ann.begin();
    await deleteAll(ann.client, queueId, [head?.receiptHandle ?? '']);
    await send(pool, queueId, 'g', '2');
    await moveMarks(queueId);
    await ann.commit();
    expect(await groupRows(pool, queueId)).toMatchObject({ g: 'emptied' });
    expect(await receiveBodies(pool, queueId, { limit: 1 })).toEqual(['2']);
    expect(await rescanLowWaterMarks(pool)).toEqual([]);
  });

  it('returns a message in an emptied group while the low-water marks move on', async () => {
    const queueId = await queueWithEmptiedGroup();
    await moveMarks(queueId);
    expect(await receiveBodies(pool, queueId, { limit: 1 })).toEqual(['2']);
    expect(await rescanLowWaterMarks(pool)).toEqual([]);
  });

  it('finds an emptied group with a message behind many without one', async () => {
    const queueId = await createFifoQueue(pool);
    const groups = Array.from({ length: 500 }, (_, index) => `earlier-${index}`);
    await sendAll(
      pool,
      queueId,
      groups.map((group) => ({ group, body: group, deduplicationId: group })),
    );
    await deleteAll(pool, queueId, handlesOf(await receive(pool, queueId, { limit: 500 })));
    await send(pool, queueId, 'g', '1');
    const [head] = await receive(pool, queueId);
    const ann = await openParty(database);
    await ann.begin();
    await send(ann.client, queueId, 'g', '2');
    await deleteAll(pool, queueId, [head?.receiptHandle ?? '']);
    await ann.commit();
    expect(await receiveBodies(pool, queueId)).toEqual(['2']);
  });

  it('receives from other groups while one is emptied and filled again and again', async () => {
    const queueId = await createFifoQueue(pool);
    await send(pool, queueId, 'g', 'first');
    await send(pool, queueId, 'h', 'other');
    const seen: string[] = [];
    for (let round = 0; round < 10; round += 1) {
      const received = await receive(pool, queueId, { limit: 1 });
      seen.push(...received.map(({ group }) => group));
      await deleteAll(pool, queueId, handlesOf(received));
      await send(pool, queueId, 'g', `again ${round}`);
    }
    expect(seen).toContain('h');
  });

  const sinceThen = {
    'left empty': async (queueId: string, handle: string) => {
      await deleteAll(pool, queueId, [handle], { isAutocommit: true });
    },
    emptied: async (queueId: string, handle: string) => {
      await deleteAll(pool, queueId, [handle]);
    },
    removed: async (queueId: string, handle: string) => {
      await deleteAll(pool, queueId, [handle], { isAutocommit: true });
      await reapFifoHistory(pool, 1_000, new Date(Date.now() + 61_000));
      expect(await groupRows(pool, queueId)).toEqual({});
    },
  };
  const isolations = ['repeatable read', 'serializable'] as const;

  it.each(
    isolations.flatMap((isolation) =>
      (['left empty', 'emptied', 'removed'] as const).map((change) => ({ isolation, change })),
    ),
  )(
    'loses no message when the group was $change since the snapshot of a $isolation transaction',
    async ({ isolation, change }) => {
      const { queueId, head } = await queueWithHeadInFlight(pool, '1');
      const ann = await openParty(database);
      await ann.begin(isolation);
      await ann.client.query('select from trunkline.queues');
      await sinceThen[change](queueId, head.receiptHandle);
      const isSent = await send(ann.client, queueId, 'g', '2')
        .then(() => ann.commit())
        .then(
          () => true,
          // Being refused is as good: what counts is that no accepted message is lost.
          () => ann.rollback().then(() => false),
        );
      expect(await receiveBodies(pool, queueId)).toEqual(isSent ? ['2'] : []);
    },
  );
});
