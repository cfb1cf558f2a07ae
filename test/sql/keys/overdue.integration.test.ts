import { describe, expect, it } from 'vitest';
import { advanceCommitHorizon, expireMessages } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { stricterLevels } from '../../support/isolation.ts';
import { openParty, openSessionAs } from '../../support/sessions.ts';
import { createQueue, deleteMessage, receive, receiveOne } from '../../support/sql-api-calls.ts';
import { temporaryRole } from '../access/temporary-role.ts';
import { cancelKeyed, countKeyRows, queueIdOf, sendKeyed, storedBodies } from './keyed-calls.ts';
import { useManualClock } from './manual-clock.ts';

const database = useDatabase();
const { pool } = database;
const clock = useManualClock(pool);
const replace = { on_conflict: 'replace' };

/** Returns a queue whose message has been due for a second. */
async function setUp() {
  const queue = await createQueue(pool);
  const { message_id } = await sendKeyed(pool, queue, 'old');
  await clock.advance(1);
  return { queue, message_id, sender: await openParty(database) };
}

async function totals(queue: string) {
  const { rows } = await pool.query(
    'select added::integer, removed::integer from trunkline._queue_totals($1)',
    [await queueIdOf(pool, queue)],
  );
  return rows[0];
}

async function handle(queue: string): Promise<string[]> {
  const received = await receive(pool, queue, { max_number_of_messages: 10 });
  for (const { receipt_handle } of received) {
    await deleteMessage(pool, queue, receipt_handle);
  }
  return received.map(({ body }) => body);
}

describe.each(['keep', 'replace'])('With %s', (on_conflict) => {
  const options = { on_conflict, delay_seconds: 30, max_delay_seconds: 1 };
  const outcome = on_conflict === 'keep' ? 'kept' : 'replaced';

  /** Runs transactions of 0.25 s, each of which waits for the key. Returns after which of them `look` was true. */
  async function overlap(queue: string, count: number, look: () => Promise<boolean>) {
    let [holder, next] = [await openParty(database), await openParty(database)];
    const hits: number[] = [];
    await holder.begin();
    await sendKeyed(holder.client, queue, '0', options);
    for (let round = 1; round <= count; round++) {
      await next.begin();
      const sending = sendKeyed(next.client, queue, String(round), options);
      await next.untilBlocked();
      await clock.advance(0.25);
      await Promise.all([holder.commit(), sending]);
      hits.push(...((await look()) ? [round] : []));
      [holder, next] = [next, holder];
    }
    await holder.commit();
    return hits;
  }

  it('senders that overlap without a gap hold up no delivery', async () => {
    const queue = await createQueue(pool);
    expect(await overlap(queue, 12, async () => (await handle(queue)).length > 0)).toEqual([
      4, 8, 12,
    ]);
  });

  it('senders that overlap leave two messages, and a cancel removes both', async () => {
    const queue = await createQueue(pool);
    const hasMore = async () => (await storedBodies(pool, queue)).length > 2;
    expect(await overlap(queue, 12, hasMore)).toEqual([]);
    expect(await storedBodies(pool, queue)).toHaveLength(2);
    expect(await cancelKeyed(pool, queue)).toBe(true);
    expect(await totals(queue)).toEqual({ added: 2, removed: 2 });
  });

  // Senders that first wait for a row of their own, or retry after 40001, look the same as this one.
  it.each(['read committed', ...stricterLevels] as const)(
    'a %s sender that never pauses holds up no delivery',
    async (level) => {
      const { queue, message_id, sender } = await setUp();
      await sender.begin(level);
      await sendKeyed(sender.client, queue, 'new', { on_conflict });
      await sendKeyed(sender.client, queue, 'new', { on_conflict });
      expect(await handle(queue)).toEqual(['old']);
      await advanceCommitHorizon(pool);
      await sender.commit();
      await advanceCommitHorizon(pool);
      const successor = await receiveOne(pool, queue);
      expect(successor.body).toBe(on_conflict === 'keep' ? 'old' : 'new');
      expect(successor.message_id).not.toBe(message_id);
      expect(await totals(queue)).toEqual({ added: 2, removed: 1 });
    },
  );

  it('a sender leaves a message free as soon as its delay has ended', async () => {
    const [queue, sender] = [await createQueue(pool), await openParty(database)];
    await sendKeyed(pool, queue, 'old', options);
    await clock.advance(1);
    await sender.begin();
    await sendKeyed(sender.client, queue, 'new', options);
    expect(await handle(queue)).toEqual(['old']);
  });

  it('senders that do not overlap leave one message, with its ID and its place', async () => {
    const { queue, message_id, sender } = await setUp();
    await sendKeyed(pool, queue, 'behind', { message_key: 'other' });
    for (const sends of [1, 3, 1]) {
      await clock.advance(1);
      await sender.begin();
      for (let count = 0; count < sends; count++) {
        const sent = await sendKeyed(sender.client, queue, 'new', { on_conflict });
        expect(sent).toEqual({ message_id, outcome });
        await clock.advance(1);
      }
      await sender.commit();
    }
    expect(await totals(queue)).toEqual({ added: 2, removed: 0 });
    expect(await storedBodies(pool, queue)).toHaveLength(2);
    const body = on_conflict === 'keep' ? 'old' : 'new';
    expect(await receiveOne(pool, queue)).toMatchObject({ message_id, body });
  });

  it.each([0, 1])('a copy that stays has a delay of its own after %i more sends', async (more) => {
    const { queue, sender } = await setUp();
    const delayed = { on_conflict, delay_seconds: 30, max_delay_seconds: 20 };
    await clock.advance(20);
    await sender.begin();
    await sendKeyed(sender.client, queue, 'new', delayed);
    expect(await handle(queue)).toEqual(['old']);
    if (more) {
      await sendKeyed(sender.client, queue, 'new', delayed);
    }
    await sender.commit();
    await clock.advance(19);
    await sendKeyed(pool, queue, 'newer', delayed);
    expect(await handle(queue)).toEqual([]);
    await clock.advance(1);
    expect(await handle(queue)).toHaveLength(1);
  });

  it('a send after an early merge does not postpone the message', async () => {
    const { queue, message_id, sender } = await setUp();
    const delayed = { on_conflict, delay_seconds: 30, max_delay_seconds: 1 };
    await sender.begin();
    await sendKeyed(sender.client, queue, 'new', delayed);
    await sender.client.query('set constraints all immediate');
    await sendKeyed(sender.client, queue, 'new', delayed);
    await sender.commit();
    expect(await receiveOne(pool, queue)).toMatchObject({ message_id });
  });

  it('a sender with immediate constraints holds up no delivery', async () => {
    const { queue, sender } = await setUp();
    await sender.client.query('begin; set constraints all immediate');
    await sendKeyed(sender.client, queue, 'new', { on_conflict });
    expect(await handle(queue)).toEqual(['old']);
  });

  it('a send restarts the retention period', async () => {
    const queue = await createQueue(pool, { MessageRetentionPeriod: 60 });
    await sendKeyed(pool, queue, 'a');
    await clock.advance(57);
    expect(await sendKeyed(pool, queue, 'a', { on_conflict })).toMatchObject({ outcome });
    await clock.advance(59);
    await advanceCommitHorizon(pool);
    await advanceCommitHorizon(pool);
    await expireMessages(pool, 100);
    expect(await handle(queue)).toEqual(['a']);
  });

  it.each(stricterLevels)('a %s snapshot from before a send cannot receive', async (level) => {
    const { queue, sender: consumer } = await setUp();
    await consumer.begin(level);
    await consumer.client.query('select');
    await sendKeyed(pool, queue, 'new', { on_conflict });
    await expect(receive(consumer.client, queue)).rejects.toMatchObject({ code: '40001' });
  });
});

describe('The copy of an overdue message', () => {
  it('takes a new delay', async () => {
    const { queue } = await setUp();
    await sendKeyed(pool, queue, 'new', { ...replace, delay_seconds: 30 });
    await clock.advance(29);
    expect(await handle(queue)).toEqual([]);
    await clock.advance(1);
    expect(await handle(queue)).toEqual(['new']);
  });

  it.each([
    ['set constraints all immediate', '', ['new']],
    ['', 'set constraints all immediate', ['new']],
    ['', 'set transaction read only', ['new', 'old']],
    ['savepoint before', 'rollback to before', ['old']],
    ['set local session_replication_role = replica', '', ['new', 'old']],
  ])('is counted correctly between "%s" and "%s"', async (before, after, bodies) => {
    const { queue, sender } = await setUp();
    await sender.client.query(`begin; ${before}`);
    await sendKeyed(sender.client, queue, 'new', replace);
    await sender.client.query(`${after}; commit`);
    expect(await storedBodies(pool, queue)).toEqual(bodies);
    expect(await totals(queue)).toEqual({ added: bodies.length, removed: 0 });
  });

  it('is merged without committing a subtransaction', async () => {
    const { queue, sender } = await setUp();
    // A lock that was rolled back makes each look at the message take a transaction ID.
    await sender.begin();
    await receiveOne(sender.client, queue);
    await sender.rollback();
    await sender.begin();
    await sendKeyed(sender.client, queue, 'new', replace);
    await sender.client.query('set constraints all immediate');
    const exportSnapshot = async () => {
      const { rows } = await sender.client.query(
        `select pg_read_file('pg_snapshots/' || pg_export_snapshot()) as text`,
      );
      return rows[0].text;
    };
    // A snapshot also lists the subtransactions of other tests, but only until those end.
    await expect.poll(exportSnapshot).toContain('sxcnt:0');
  });

  it('is canceled with its original, as one message', async () => {
    const { queue, message_id, sender } = await setUp();
    await pool.query('select trunkline.set_archive_retention($1, 3600)', [queue]);
    await sender.begin();
    await sendKeyed(sender.client, queue, 'new', replace);
    expect(await cancelKeyed(sender.client, queue)).toBe(true);
    await sender.commit();
    expect(await storedBodies(pool, queue)).toEqual([]);
    const { rows } = await pool.query(
      `select message_id, body from trunkline.archive_entries
      where archive_id = (select archive_id from trunkline.queues where name = $1)`,
      [queue],
    );
    expect(rows).toEqual([{ message_id, body: 'new' }]);
    expect(await totals(queue)).toEqual({ added: 1, removed: 1 });
  });

  it('stays if an open receive has the original at the commit', async () => {
    const { queue, sender } = await setUp();
    const consumer = await openParty(database);
    await Promise.all([sender.begin(), consumer.begin()]);
    await sendKeyed(sender.client, queue, 'new', replace);
    await receiveOne(consumer.client, queue);
    await sender.commit();
    await consumer.rollback();
    expect(await storedBodies(pool, queue)).toEqual(['new', 'old']);
    await cancelKeyed(pool, queue);
    expect(await storedBodies(pool, queue)).toEqual([]);
  });

  it('is merged for a role that can only send', async () => {
    const { queue } = await setUp();
    const role = await temporaryRole(pool);
    await pool.query(`select trunkline.grant_queues($1, $2, '{send}')`, [role, queue]);
    await sendKeyed(await openSessionAs(database, role), queue, 'new', replace);
    expect(await storedBodies(pool, queue)).toEqual(['new']);
  });

  it('is not made of a message that the same transaction has sent', async () => {
    const [queue, sender] = [await createQueue(pool), await openParty(database)];
    await sender.begin();
    await sendKeyed(sender.client, queue, 'old');
    await clock.advance(1);
    await sendKeyed(sender.client, queue, 'new', replace);
    expect(await storedBodies(sender.client, queue)).toEqual(['new']);
  });
});

it('judges expiry by the retention period that applies after the wait for the key', async () => {
  const queue = await createQueue(pool, { MessageRetentionPeriod: 60 });
  const [holder, sender] = [await openParty(database), await openParty(database)];
  await holder.begin();
  await sendKeyed(holder.client, queue, 'old');
  const sending = sendKeyed(sender.client, queue, 'new');
  await sender.untilBlocked();
  await pool.query(`select trunkline.set_queue_attributes($1, '{"MessageRetentionPeriod": 600}')`, [
    queue,
  ]);
  await clock.advance(61);
  await holder.commit();
  expect(await sending).toMatchObject({ outcome: 'kept' });
});

it('keeps a key whose older message still waits', async () => {
  const { queue, message_id, sender: consumer } = await setUp();
  await consumer.begin();
  await receiveOne(consumer.client, queue);
  await sendKeyed(pool, queue, 'successor');
  expect(await handle(queue)).toEqual(['successor']);
  await consumer.rollback();
  await clock.advance(3_600);
  await pool.query('select trunkline._reap_message_keys(1000)');
  const queueId = await queueIdOf(pool, queue);
  expect(await countKeyRows(pool, queueId)).toBe(2);
  await expect(
    pool.query(`select trunkline._queue_to_move($1, 'billing')`, [queueId]),
  ).rejects.toThrow('keys cannot move');
  expect(await sendKeyed(pool, queue, 'new', replace)).toEqual({ message_id, outcome: 'replaced' });
  expect(await storedBodies(pool, queue)).toEqual(['new']);
});
