import { describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { openParty, openSession, type Session } from '../../support/sessions.ts';
import { createQueue } from '../../support/sql-api-calls.ts';
import { bodiesIn, createFifoQueues, createTopic, fifo, staging } from './staged-calls.ts';

const database = useDatabase();
const { pool } = database;

async function openParties(): Promise<[Session, Session, Session]> {
  return [await openParty(database), await openParty(database), await openParty(database)];
}

const plainSend = (queue: string, group: string, id: string) =>
  `select trunkline.send('${queue}', 'plain', null, null, '${group}', '${id}');`;

/** Stages more than a batch holds. */
const filler = (name: string, group: string) =>
  staging(name, 'filler', group)
    .replace(`'filler'`, `repeat('x', 200000)`)
    .replace(';', ' from generate_series(1, 21);');

/** Stops two commits at a lock that a third transaction holds, and then lets both go on. */
async function commitTogether(held: string, forward: string, backward: string): Promise<void> {
  const [gate, first, second] = await openParties();
  await gate.client.query(`begin; ${held}`);
  await first.client.query(`begin; ${forward}`);
  await second.client.query(`begin; ${backward}`);
  const commits = [first.commit()];
  await first.untilBlocked();
  commits.push(second.commit());
  await second.untilBlocked();
  await Promise.all([gate.rollback(), ...commits]);
}

it('holds up no group and no deduplication ID before the commit', async () => {
  const queue = await createQueue(pool, fifo);
  const topic = await createTopic(pool, queue);
  const [open, other] = await openParties();
  await open.client.query(`begin; ${staging(queue, 'late', 'g', 'a')} ${staging(topic, 'last')}`);
  await other.client.query(`${plainSend(queue, 'g', 'a')} ${staging(topic, 'published')}`);
  await open.commit();
  expect(await bodiesIn(pool, queue)).toEqual(['plain', 'published', 'last']);
});

it('does not deadlock over queues that are named in opposite orders, or reached through topics', async () => {
  const [one, other] = await createFifoQueues(pool);
  const middle = await createQueue(pool, fifo);
  const [toOne, toOther] = [await createTopic(pool, one), await createTopic(pool, other)];
  await commitTogether(
    plainSend(middle, 'g', 'held'),
    `${staging(toOne, '1')} ${staging(middle, '1')} ${staging(other, '1')}`,
    `${staging(toOther, '2')} ${staging(middle, '2')} ${staging(one, '2')}`,
  );
  for (const queue of [one, other, middle]) {
    expect(await bodiesIn(pool, queue)).toEqual(['1', '2']);
  }
});

describe.each(['queue', 'topic'])('Several batches for one %s', (kind) => {
  async function create() {
    const queue = await createQueue(pool, fifo);
    const name = kind === 'queue' ? queue : await createTopic(pool, queue);
    const hold = (group: string, id: string) =>
      `${staging(name, 'held', group, id)} set constraints all immediate`;
    const bodies = async () => (await bodiesIn(pool, queue)).filter((body) => body.length < 10);
    return { name, hold, bodies };
  }

  it('do not deadlock over groups', async () => {
    const { name, hold, bodies } = await create();
    const calls = (groups: string[]) =>
      groups.map((group) => staging(name, group, group) + filler(name, group)).join('');
    await commitTogether(hold('b', 'held'), calls(['a', 'b', 'c']), calls(['c', 'b', 'a']));
    expect((await bodies()).join('')).toMatch(/^(abccba|cbaabc)$/);
  });

  it('do not deadlock over deduplication IDs', async () => {
    const { name, hold, bodies } = await create();
    const calls = (group: string, ids: string[]) =>
      ids.map((id) => staging(name, id, group, id) + filler(name, group)).join('');
    await commitTogether(
      hold('held', 'b'),
      calls('one', ['a', 'b', 'c']),
      calls('other', ['c', 'b', 'a']),
    );
    expect(await bodies()).toEqual(['a', 'b', 'c']);
  });
});

it('keeps the order of thousands of messages in more groups than the lock table has room for', async () => {
  const queue = await createQueue(pool, fifo);
  const topic = await createTopic(pool, queue);
  const count = 2_400;
  await pool.query(
    `select case
      when number % 9 = 0 then trunkline.publish_at_commit($2, number::text, null, null, (number % 1100)::text)
      else trunkline.send_at_commit($1, number::text, null, null, (number % 1100)::text, number::text)
    end
    from generate_series(1, ${count}) as number`,
    [queue, topic],
  );
  expect(await bodiesIn(pool, queue)).toEqual(
    Array.from({ length: count }, (_, index) => `${index + 1}`),
  );
});

it('stores into a queue that is purged while the commit waits for another', async () => {
  const [one, other] = await createFifoQueues(pool);
  const [gate, sender] = await openParties();
  await gate.client.query(`begin; ${plainSend(one, 'g', 'held')}`);
  const sent = sender.client.query(`${staging(other, 'kept')} ${staging(one, 'kept')}`);
  await sender.untilBlocked();
  await pool.query('select trunkline.purge_queue($1)', [other]);
  await Promise.all([gate.rollback(), sent]);
  expect(await bodiesIn(pool, other)).toEqual(['kept']);
});

it("waits for the application's deferred foreign keys before it locks a group", async () => {
  const queue = await createQueue(pool, fifo);
  await pool.query(`create table public.accounts (id integer primary key); insert into public.accounts values (7);
    create table public.entries (account_id integer references public.accounts initially deferred)`);
  const [holder, other] = await openParties();
  await holder.client.query('begin; select from public.accounts for update');
  const waiting = other.client.query(
    `${staging(queue, 'second')} insert into public.entries values (7)`,
  );
  await other.untilBlocked();
  await Promise.all([holder.client.query(`${staging(queue, 'first')} commit`), waiting]);
  expect(await bodiesIn(pool, queue)).toEqual(['first', 'second']);
});

it('stores the messages of a prepared transaction', async ({ skip }) => {
  const { rows } = await pool.query('show max_prepared_transactions');
  skip(rows[0].max_prepared_transactions === '0', 'Prepared transactions are disabled.');
  const queue = await createQueue(pool, fifo);
  await pool.query(`begin; ${staging(queue, 'x')} prepare transaction '${queue}'`);
  expect(await bodiesIn(pool, queue)).toEqual([]);
  await pool.query(`commit prepared '${queue}'`);
  expect(await bodiesIn(pool, queue)).toEqual(['x']);
});

it('is left out of a publication of all tables', async () => {
  const session = await openSession(database);
  await session.query('begin; create publication everything for all tables');
  const { rows } = await session.query(
    `select tablename from pg_publication_tables where tablename in ('messages', 'staged_messages')`,
  );
  expect(rows).toEqual([{ tablename: 'messages' }]);
});

describe.each(['send', 'send_at_commit', 'publish', 'publish_at_commit'])(
  'Under serializable, %s',
  (call) => {
    async function create() {
      const queue = await createQueue(pool, fifo);
      const kind = call.startsWith('send') ? 'queue' : 'topic';
      const name = kind === 'queue' ? queue : await createTopic(pool, queue);
      const send = (group: string, id: string) =>
        `select trunkline.${call}('${name}', '${id}', message_group_id => '${group}', message_deduplication_id => '${id}');`;
      return { queue, kind, name, send };
    }

    it('does not conflict with senders to other groups', async () => {
      const { queue, send } = await create();
      await pool.query(`${send('a', '1')} ${send('b', '2')}`);
      const [first, second] = await openParties();
      await first.begin('serializable');
      await second.begin('serializable');
      // Storing early makes each transaction read and write between the other's reads and writes.
      for (const round of [1, 2]) {
        await first.client.query(`${send('a', `a${round}`)} set constraints all immediate`);
        await second.client.query(`${send('b', `b${round}`)} set constraints all immediate`);
      }
      await first.commit();
      await second.commit();
      expect(await bodiesIn(pool, queue)).toEqual(['1', '2', 'a1', 'b1', 'a2', 'b2']);
    });

    it('recognizes a duplicate, also after a change of scope', async () => {
      const { queue, kind, name, send } = await create();
      const repeat = () =>
        pool.query(`begin isolation level serializable; ${send('a', '1')} commit`);
      await repeat();
      await repeat();
      await pool.query(`select trunkline.set_${kind}_attributes($1, $2::json)`, [
        name,
        kind === 'queue'
          ? { DeduplicationScope: 'messageGroup' }
          : { FifoThroughputScope: 'MessageGroup' },
      ]);
      await repeat();
      expect(await bodiesIn(pool, queue)).toEqual(['1']);
    });
  },
);
