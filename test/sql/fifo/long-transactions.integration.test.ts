import { describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import {
  createFifoQueue,
  deleteAll,
  receive,
  receiveBodies,
  send,
  sendAll,
} from '../../support/fifo-calls.ts';
import { runLength } from '../../support/run-length.ts';
import { openParty } from '../../support/sessions.ts';
import { countMessages } from '../../support/standard-calls.ts';
import { busy } from './interleavings.ts';

const database = useDatabase();
const { pool } = database;

describe('A long transaction that has sent to a group', () => {
  it('delays neither the consumers of its committed messages nor other groups', async () => {
    const queueId = await createFifoQueue(pool);
    for (const id of ['1', '2', '3']) {
      await send(pool, queueId, 'g', id);
    }
    const ann = await openParty(database);
    await ann.begin();
    await send(ann.client, queueId, 'g', '4');

    for (const id of ['1', '2', '3']) {
      const [message] = await receive(pool, queueId, { limit: 1 });
      expect(message?.body).toBe(id);
      await send(pool, queueId, `h${id}`, `other ${id}`, { isAutocommit: true });
      expect(await receiveBodies(pool, queueId)).toEqual([`other ${id}`]);
      const handles = [message?.receiptHandle ?? ''];
      expect(await deleteAll(pool, queueId, handles, { isAutocommit: true })).toEqual(['deleted']);
    }
    await ann.commit();
    expect(await receiveBodies(pool, queueId)).toContain('4');
  });
});

describe('Two calls that send to several groups in opposite order', () => {
  it('has no deadlock between two calls that send to several groups in opposite order', async () => {
    const queueId = await createFifoQueue(pool);
    const listed = (name: string, groups: string[]) =>
      groups.map((group) => ({ group, deduplicationId: `${group}-${name}` }));
    const groups = ['a', 'b', 'c', 'd', 'e', 'f', 'g'];
    const parties = await Promise.all(groups.map(() => openParty(database)));
    // Whatever order the locks have, one of these stops both calls half-way.
    for (const [index, group] of groups.entries()) {
      const [ann, bob, cid] = [
        parties[index],
        await openParty(database),
        await openParty(database),
      ];
      await ann?.begin();
      await send(ann?.client ?? pool, queueId, group, `${group}-ann ${index}`);
      const one = sendAll(bob.client, queueId, listed(`bob ${index}`, groups));
      await bob.untilBlocked();
      const other = sendAll(cid.client, queueId, listed(`cid ${index}`, [...groups].reverse()));
      await cid.untilBlocked();
      await ann?.commit();
      await Promise.all([one, other]);
    }
    expect(await countMessages(pool, queueId)).toMatchObject({ visible: 7 * 15 });
  });
});

describe('Two transactions that send to two groups in opposite order', () => {
  it('fails one of two transactions that send in opposite order with a retryable error, and loses nothing', async () => {
    const queueId = await createFifoQueue(pool);
    const [ann, bob] = [await openParty(database), await openParty(database)];
    await Promise.all([ann.begin(), bob.begin()]);
    await send(ann.client, queueId, 'g', 'ann g');
    await send(bob.client, queueId, 'h', 'bob h');
    const outcomes = await Promise.allSettled([
      send(ann.client, queueId, 'h', 'ann h').then(() => ann.commit()),
      send(bob.client, queueId, 'g', 'bob g').then(() => bob.commit()),
    ]);
    const failed = outcomes.flatMap((outcome) =>
      outcome.status === 'rejected' ? [outcome.reason.code] : [],
    );
    expect(failed).toEqual(['40P01']);

    const isAnnRefused = outcomes[0].status === 'rejected';
    const [loser, name] = isAnnRefused ? [ann, 'ann'] : [bob, 'bob'];
    await loser.rollback();
    await loser.begin();
    for (const group of isAnnRefused ? ['g', 'h'] : ['h', 'g']) {
      await send(loser.client, queueId, group, `${name} ${group}`);
    }
    await loser.commit();
    const winner = isAnnRefused ? 'bob' : 'ann';
    const received = await receive(pool, queueId);
    for (const group of ['g', 'h']) {
      const bodies = received.filter((one) => one.group === group).map(({ body }) => body);
      expect(bodies).toEqual([`${winner} ${group}`, `${name} ${group}`]);
    }
  });
});

describe('A transaction that sends to thousands of groups', () => {
  it('succeeds with a bounded number of locks, and delays no consumer', async () => {
    const groupCount = runLength({ quick: 5_000, full: 100_000 });
    const [queueId, otherQueueId] = [await createFifoQueue(pool), await createFifoQueue(pool)];
    await send(pool, queueId, 'before', 'before');
    const ann = await openParty(database);
    await ann.begin();
    const batch = 1_000;
    for (let first = 0; first < groupCount; first += batch) {
      await sendAll(
        ann.client,
        queueId,
        Array.from({ length: batch }, (_, index) => ({
          group: `g${first + index}`,
          deduplicationId: `d${first + index}`,
        })),
      );
    }
    const { rows } = await pool.query<{ count: string }>(
      `select count(*) from pg_locks
      where locktype = 'advisory'
        and database = (select oid from pg_database where datname = current_database())`,
    );
    expect(Number(rows[0]?.count)).toBeLessThan(500);

    const [before] = await receive(pool, queueId);
    expect(before?.body).toBe('before');
    const handles = [before?.receiptHandle ?? ''];
    expect(await deleteAll(pool, queueId, handles, { isAutocommit: true })).toEqual(['deleted']);
    await send(pool, otherQueueId, 'g1', 'x', { isAutocommit: true });
    expect(await receiveBodies(pool, otherQueueId)).toEqual(['x']);
    await expect(send(pool, queueId, 'g1', 'later', { isAutocommit: true })).resolves.toMatchObject(
      busy,
    );

    await ann.commit();
    expect(await countMessages(pool, queueId)).toEqual({
      visible: groupCount,
      inFlight: 0,
      delayed: 0,
    });
    await send(pool, queueId, `g${groupCount - 1}`, 'later', { isAutocommit: true });
    expect(await receive(pool, queueId)).toHaveLength(10);
  });

  const manyGroups = Array.from({ length: 200 }, (_, index) => `g${index}`);

  function toMany(name: string) {
    return manyGroups.map((group) => ({ group, deduplicationId: `${group}-${name}` }));
  }

  it('makes a send to one of the groups wait', async () => {
    const queueId = await createFifoQueue(pool);
    await send(pool, queueId, 'g7', 'g7-before');
    const [ann, bob] = [await openParty(database), await openParty(database)];
    await ann.begin();
    await sendAll(ann.client, queueId, toMany('ann'));
    const later = send(bob.client, queueId, 'g7', 'g7-bob');
    await bob.untilBlocked();
    await ann.commit();
    await later;
    const received = await receive(pool, queueId, { limit: 1_000 });
    const bodies = received.filter(({ group }) => group === 'g7').map(({ body }) => body);
    expect(bodies).toEqual(['g7-before', 'g7-ann', 'g7-bob']);
  });

  it.each([{ isAutocommit: false }, { isAutocommit: true }])(
    'waits for a send to one of the groups: %o',
    async ({ isAutocommit }) => {
      const queueId = await createFifoQueue(pool);
      await send(pool, queueId, 'g7', 'g7-before');
      const [ann, bob] = [await openParty(database), await openParty(database)];
      await ann.begin();
      await send(ann.client, queueId, 'g7', 'g7-ann', { isAutocommit });
      const later = sendAll(bob.client, queueId, toMany('bob'));
      await bob.untilBlocked();
      await ann.commit();
      await later;
      const received = await receive(pool, queueId, { limit: 1_000 });
      const bodies = received.filter(({ group }) => group === 'g7').map(({ body }) => body);
      expect(bodies).toEqual(['g7-before', 'g7-ann', 'g7-bob']);
    },
  );

  it('keeps no other group busy after any number of sends to the same one', async () => {
    const queueId = await createFifoQueue(pool);
    const ann = await openParty(database);
    await ann.begin();
    for (let sent = 1; sent <= 200; sent += 1) {
      await send(ann.client, queueId, 'g', `ann-${sent}`);
    }
    expect(await send(pool, queueId, 'h', 'bob', { isAutocommit: true })).toMatchObject({
      outcome: null,
    });
    await ann.commit();
    expect(await countMessages(pool, queueId)).toMatchObject({ visible: 201 });
  });

  it('holds a bounded number of advisory locks in several calls', async () => {
    const queueId = await createFifoQueue(pool);
    const ann = await openParty(database);
    await ann.begin();
    for (let group = 0; group < 300; group += 1) {
      await send(ann.client, queueId, `g${group}`, `d${group}`);
    }
    const { rows } = await ann.client.query<{ count: string }>(
      `select count(*) from pg_locks where locktype = 'advisory' and pid = pg_backend_pid()`,
    );
    // The budget, and the lock that announces the overflow.
    expect(Number(rows[0]?.count)).toBe(32 + 1);
    for (const group of ['g0', 'g299']) {
      expect(await send(pool, queueId, group, 'x', { isAutocommit: true })).toMatchObject(busy);
    }
    await ann.commit();
    expect(await countMessages(pool, queueId)).toMatchObject({ visible: 300 });
  });
});
