import { describe, expect, it, onTestFinished } from 'vitest';
import { expireMessages } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { stricterLevels } from '../../support/isolation.ts';
import { type Connection, openParty, type Session } from '../../support/sessions.ts';
import {
  call,
  createQueue,
  deleteMessage,
  receive,
  receiveOne,
} from '../../support/sql-api-calls.ts';
import { ageMessages, cancelKeyed, queueIdOf, sendKeyed, storedBodies } from './keyed-calls.ts';
import { useManualClock } from './manual-clock.ts';

const database = useDatabase();
const { pool } = database;

// The clock stands still, so that no message becomes overdue on a busy machine.
// overdue.integration.test.ts covers those.
useManualClock(pool);

const actions = {
  keep: async (on: Connection, queue: string, body: string) =>
    (await sendKeyed(on, queue, body)).outcome,
  replace: async (on: Connection, queue: string, body: string) =>
    (await sendKeyed(on, queue, body, { on_conflict: 'replace' })).outcome,
  cancel: (on: Connection, queue: string) => cancelKeyed(on, queue),
  receive: async (on: Connection, queue: string) => (await receiveOne(on, queue)).body,
};
type Action = keyof typeof actions;

async function setUp(hasMessage = true): Promise<[string, Session, Session]> {
  const queue = await createQueue(pool);
  if (hasMessage) {
    await sendKeyed(pool, queue, 'old');
  }
  return [queue, await openParty(database), await openParty(database)];
}

it.each<[Action, Action, 'commit' | 'rollback', boolean, string | boolean, string[]]>([
  ['keep', 'keep', 'commit', false, 'kept', ['first']],
  ['keep', 'keep', 'rollback', false, 'sent', ['second']],
  ['replace', 'replace', 'commit', false, 'replaced', ['second']],
  ['replace', 'replace', 'commit', true, 'sent', ['first', 'second']],
  ['keep', 'replace', 'rollback', true, 'sent', ['old', 'second']],
  ['cancel', 'keep', 'commit', false, true, []],
  ['cancel', 'replace', 'commit', true, true, []],
  ['keep', 'cancel', 'commit', true, 'sent', ['second']],
  ['keep', 'cancel', 'rollback', true, 'sent', ['old', 'second']],
])('a %s waits for a %s and its %s', async (later, earlier, end, hasMessage, result, bodies) => {
  const [queue, first, second] = await setUp(hasMessage);
  await first.begin();
  await actions[earlier](first.client, queue, 'first');
  const [outcome] = await Promise.all([
    actions[later](second.client, queue, 'second'),
    second.untilBlocked().then(() => first[end]()),
  ]);
  expect([outcome, await storedBodies(pool, queue)]).toEqual([result, bodies]);
});

it.each<[Action, string]>([
  ['keep', 'old'],
  ['replace', 'new'],
])('a %s holds the message until its commit, which the watcher sees', async (action, body) => {
  const [queue, sender] = await setUp();
  const deltas = async () =>
    (
      await pool.query('select from trunkline.count_deltas where queue_id = $1', [
        await queueIdOf(pool, queue),
      ])
    ).rows.length;
  await sender.begin();
  await actions[action](sender.client, queue, 'new');
  expect(await receive(pool, queue)).toEqual([]);
  const before = await deltas();
  await sender.commit();
  expect(await deltas()).toBe(before + 1);
  expect(await receiveOne(pool, queue)).toMatchObject({ body });
});

describe.each(['keep', 'replace'] as const)('Beside an open receive, a %s', (action) => {
  it.each(['commit', 'rollback'] as const)('adds a successor before the %s', async (end) => {
    const [queue, consumer, sender] = await setUp();
    await consumer.begin();
    await receiveOne(consumer.client, queue);
    expect(await actions[action](sender.client, queue, 'new')).toBe('sent');
    await consumer[end]();
    expect(await storedBodies(pool, queue)).toEqual(['new', 'old']);
    expect(await cancelKeyed(pool, queue)).toBe(true);
    expect(await storedBodies(pool, queue)).toEqual(end === 'commit' ? ['old'] : []);
  });

  it('does not keep the consumer from deleting', async () => {
    const [queue, consumer, sender] = await setUp();
    await Promise.all([consumer.begin(), sender.begin()]);
    const { receipt_handle } = await receiveOne(consumer.client, queue);
    await actions[action](sender.client, queue, 'new');
    await consumer.commit();
    await deleteMessage(consumer.client, queue, receipt_handle);
    await sender.commit();
    expect(await storedBodies(pool, queue)).toEqual(['new']);
  });
});

it.each<[Action, string | boolean]>([
  ['keep', 'sent'],
  ['replace', 'sent'],
  ['cancel', false],
])('a %s does not deadlock with a handler that needs its row', async (action, result) => {
  const [queue, consumer, application] = await setUp();
  await pool.query(`create table row_${action} as select 7 as id`);
  // The handler checks for a deadlock while a cancel waits.
  await consumer.client.query(`set deadlock_timeout = '250ms'`);
  await Promise.all([consumer.begin(), application.begin()]);
  await receiveOne(consumer.client, queue);
  await application.client.query(`update row_${action} set id = id`);
  const [, outcome] = await Promise.all([
    consumer.client.query(`update row_${action} set id = id`),
    consumer
      .untilBlocked()
      .then<unknown>(() => actions[action](application.client, queue, 'new'))
      .finally(() => application.commit()),
  ]);
  expect(outcome).toBe(result);
});

it.each([
  ['commit', false, ['old']],
  ['rollback', true, []],
] as const)('a cancel waits for the %s of a short receive', async (end, result, bodies) => {
  const [queue, consumer, canceler] = await setUp();
  // A busy machine can take longer than the wait to end the receive, so the cancel's sleep lasts until then.
  const { rows } = await pool.query(
    `select pg_get_functiondef('trunkline._cancel_keyed_message'::regproc) as definition`,
  );
  await pool.query(rows[0].definition.replace(/pg_sleep\(.*\)/, 'pg_advisory_xact_lock(1)'));
  onTestFinished(async () => {
    await pool.query(rows[0].definition);
  });
  await consumer.begin();
  await consumer.client.query('select pg_advisory_xact_lock(1)');
  await receiveOne(consumer.client, queue);
  const [outcome] = await Promise.all([
    cancelKeyed(canceler.client, queue),
    canceler.untilBlocked().then(() => consumer[end]()),
  ]);
  expect([outcome, await storedBodies(pool, queue)]).toEqual([result, bodies]);
});

it('a sender does not wait for the handler of a received message', async () => {
  const [queue, handler, sender] = await setUp();
  const { receipt_handle } = await receiveOne(pool, queue);
  await handler.begin();
  await deleteMessage(handler.client, queue, receipt_handle);
  expect(await actions.keep(sender.client, queue, 'new')).toBe('sent');
});

it('a transaction can send the key that it received beside two senders', async () => {
  const [queue, consumer, first] = await setUp(false);
  const second = await openParty(database);
  await Promise.all([consumer.begin(), first.begin(), second.begin()]);
  await sendKeyed(pool, queue, 'old');
  await receiveOne(consumer.client, queue);
  await actions.keep(first.client, queue, 'first');
  const secondSend = actions.keep(second.client, queue, 'second').then(() => second.commit());
  await second.untilBlocked();
  const ownSend = actions.keep(consumer.client, queue, 'again').then(() => consumer.commit());
  await consumer.untilBlocked();
  await Promise.all([first.commit(), secondSend, ownSend]);
  expect(await storedBodies(pool, queue)).toEqual(expect.arrayContaining(['first', 'old']));
});

it('a purge frees the key without waiting for its holder', async () => {
  const [queue, holder, other] = await setUp();
  await holder.begin('repeatable read');
  await actions.replace(holder.client, queue, 'purged');
  await call(other.client, 'purge_queue', { queue_name: queue });
  expect(await actions.keep(other.client, queue, 'new')).toBe('sent');
  await holder.commit();
  expect(await storedBodies(pool, queue)).toEqual(['new']);
});

it('a sender does not wait for an expiry', async () => {
  const [queue, reaper, sender] = await setUp();
  await ageMessages(pool, queue);
  await reaper.begin();
  expect(await expireMessages(reaper.client, 10)).toBe(1);
  expect(await actions.keep(sender.client, queue, 'new')).toBe('sent');
  await reaper.commit();
  expect(await storedBodies(pool, queue)).toEqual(['new']);
});

describe.each(stricterLevels)('Under %s', (level) => {
  it.each<[Action, Action, boolean]>([
    ['keep', 'keep', false],
    ['cancel', 'keep', false],
    ['keep', 'replace', true],
    ['keep', 'receive', true],
    ['replace', 'cancel', true],
  ])('a %s fails with 40001 after a %s that it cannot see', async (later, earlier, hasMessage) => {
    const [queue, stale] = await setUp(hasMessage);
    await stale.begin(level);
    await stale.client.query('select');
    await actions[earlier](pool, queue, 'first');
    await expect(actions[later](stale.client, queue, 'second')).rejects.toMatchObject({
      code: '40001',
    });
  });

  it.each(['keep', 'replace'] as const)(
    'a snapshot from before a %s cannot receive the message',
    async (action) => {
      const [queue, consumer] = await setUp();
      await consumer.begin(level);
      await consumer.client.query('select');
      await actions[action](pool, queue, 'new');
      await expect(receive(consumer.client, queue)).rejects.toMatchObject({ code: '40001' });
      await consumer.rollback();
      expect(await receive(pool, queue)).toHaveLength(1);
    },
  );

  it('a send fails with 40001 after an unseen send of a key that was free', async () => {
    const [queue, stale] = await setUp();
    await receiveOne(pool, queue);
    await stale.begin(level);
    await stale.client.query('select');
    await sendKeyed(pool, queue, 'first');
    await expect(sendKeyed(stale.client, queue, 'second')).rejects.toMatchObject({ code: '40001' });
  });
});

it('loses no change and has at most two waiting messages under concurrent load', async () => {
  const queue = await createQueue(pool);
  await pool.query('create table changes (id integer)');
  const parties = await Promise.all(Array.from({ length: 6 }, () => openParty(database)));
  const [senders, consumers] = [parties.slice(0, 4), parties.slice(4)];
  const sentIds: string[] = [];
  const handled: { id: string; changes: number }[] = [];
  const promised: { id: string; change: number }[] = [];
  let isSending = true;

  async function change(sender: Session, index: number): Promise<void> {
    for (let round = 0; round < 25; round++) {
      await sender.begin();
      const on_conflict = (index + round) % 2 === 0 ? 'keep' : 'replace';
      const { message_id, outcome } = await sendKeyed(sender.client, queue, 'a', { on_conflict });
      const { rows } = await sender.client.query(
        `insert into changes select count(*) + 1 from changes returning id, (
          select count(*)::integer from trunkline.queue_messages where queue_name = $1 and first_received_at is null
        ) as waiting`,
        [queue],
      );
      // A message appears to wait until its receive commits.
      expect(rows[0].waiting).toBeLessThanOrEqual(2 + consumers.length);
      const isKept = round % 5 > 0;
      await (isKept ? sender.commit() : sender.rollback());
      if (isKept) {
        promised.push({ id: message_id, change: rows[0].id });
        sentIds.push(...(outcome === 'sent' ? [message_id] : []));
      }
    }
  }

  async function handle({ client }: Session): Promise<void> {
    for (const { message_id, receipt_handle } of await receive(client, queue)) {
      const { rows } = await client.query('select count(*)::integer from changes');
      handled.push({ id: message_id, changes: rows[0].count });
      await deleteMessage(client, queue, receipt_handle);
    }
  }

  await Promise.all([
    Promise.all(senders.map(change)).finally(() => {
      isSending = false;
    }),
    ...consumers.map(async (consumer) => {
      while (isSending || (await storedBodies(pool, queue)).length > 0) {
        await handle(consumer);
      }
    }),
  ]);
  expect(handled.map(({ id }) => id).sort()).toEqual(sentIds.sort());
  for (const { id, change } of promised) {
    expect(handled.find((seen) => seen.id === id)?.changes).toBeGreaterThanOrEqual(change);
  }
});
