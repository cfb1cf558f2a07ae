import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { reapFifoHistory } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { sendAll } from '../../support/fifo-calls.ts';
import { runLength } from '../../support/run-length.ts';
import { type Connection, openParty, type Session } from '../../support/sessions.ts';
import { createQueue, send as sendOne } from '../../support/sql-api-calls.ts';
import { requireDefined } from '../../support/values.ts';
import { createTopic, fifoQueue, fifoTopic, raw, select } from '../topics/topic-calls.ts';

const database = useDatabase();
const { pool } = database;

const named = (prefix: string, count: number) =>
  Array.from({ length: count }, (_, index) => `${prefix}${index}`);

const newQueue = () => createQueue(pool, fifoQueue);
const newQueues = (count: number) => Promise.all(Array.from({ length: count }, newQueue));

async function topicOf(queues: string[]) {
  const topic = await createTopic(pool, fifoTopic);
  for (const queue of queues) {
    await select(pool, 'subscribe', topic, queue, raw);
  }
  return topic;
}

/** Sends or publishes one message to each group, in one call. */
async function write(
  connection: Connection,
  call: 'send_message_batch' | 'publish_batch',
  name: string,
  groups: string[],
  body = 'body',
): Promise<string[]> {
  const { rows } = await connection.query(
    `select message_id from trunkline.${call}($1, $2::text[], message_group_ids => $3, message_deduplication_ids => $4)`,
    [name, groups.map(() => body), groups, groups.map(() => randomUUID())],
  );
  return rows.map((row) => row.message_id);
}

const send = (connection: Connection, queue: string, groups: string[], body?: string) =>
  write(connection, 'send_message_batch', queue, groups, body);
const publish = (connection: Connection, topic: string, groups: string[], body?: string) =>
  write(connection, 'publish_batch', topic, groups, body);

async function redrive(
  connection: Connection,
  source: string,
  messageIds: string[],
  destination: string,
) {
  const { rows } = await connection.query(
    'select distinct outcome from trunkline.redrive_messages($1, $2::uuid[], $3)',
    [source, messageIds, destination],
  );
  expect(rows).toEqual([{ outcome: 'redriven' }]);
}

async function idOf(queue: string): Promise<string> {
  return (await pool.query('select id from trunkline.queues where name = $1', [queue])).rows[0].id;
}

/** Sends as a server does, and returns the groups that were not busy. */
async function sendWithoutWaiting(
  connection: Connection,
  queueId: string,
  groups: string[],
  body = 'body',
) {
  const sent = await sendAll(
    connection,
    queueId,
    groups.map((group) => ({ group, body, deduplicationId: randomUUID() })),
    { isAutocommit: true },
  );
  return groups.filter((_, index) => !sent[index]?.outcome);
}

async function begin(isolation?: 'read committed' | 'repeatable read'): Promise<Session> {
  const party = await openParty(database);
  await party.begin(isolation);
  return party;
}

async function countAdvisoryLocks({ client }: Session) {
  const { rowCount } = await client.query(
    `select from pg_locks where locktype = 'advisory' and pid = pg_backend_pid()`,
  );
  return rowCount;
}

// Each of these transactions stays open, so a wait for another one would end in its lock timeout.
describe('Transactions without a common group', () => {
  it('do not wait for a publish to many groups and queues, nor does a server', async () => {
    const topic = await topicOf(await newQueues(12));
    const [ann, bob] = [await begin(), await begin()];
    await publish(ann.client, topic, named('ann', 25));
    await publish(bob.client, topic, named('bob', 25));
    await publish(ann.client, topic, named('ann-again', 25));
    await pool.query(
      `select trunkline._publish(
        trunkline._find_topic($1, 'publish'), '{body}', null, null, '{server}', null, null, null, p_is_autocommit => true
      )`,
      [topic],
    );
    await Promise.all([ann.commit(), bob.commit()]);
  });

  it.each(['read committed', 'repeatable read'] as const)(
    'do not wait for bulk sends or redrives under %s',
    async (isolation) => {
      const [queue, source] = [await newQueue(), await newQueue()];
      const queueId = await idOf(queue);
      const letters = await send(pool, source, [...named('dead', 200), ...named('dead', 200)]);
      const [ann, bob, cid] = [await begin(isolation), await begin(isolation), await begin()];
      await send(cid.client, queue, ['cid']);
      await send(ann.client, queue, named('ann', 200));
      await redrive(bob.client, source, letters, queue);
      await send(cid.client, queue, ['cid', 'cid-again']);
      expect(await sendWithoutWaiting(pool, queueId, ['ann7', 'dead7', 'cid', 'free'])).toEqual([
        'free',
      ]);
      // The server retries the rest.
      expect(await sendWithoutWaiting(pool, queueId, named('server', 300))).toHaveLength(128);
      await Promise.all([ann.commit(), bob.commit(), cid.commit()]);
    },
  );

  it('keep few advisory locks, whatever the number of groups and queues', async () => {
    const topic = await topicOf(await newQueues(100));
    for (const groupCount of [1, 40]) {
      const party = await begin();
      await publish(party.client, topic, named(`of-${groupCount}-`, groupCount));
      expect(await countAdvisoryLocks(party)).toBeLessThanOrEqual(32 + 16);
    }
  });
});

describe('A single send beside a bulk sender', () => {
  it.each([
    { lock: 'an advisory lock', group: 'g0' },
    { lock: 'a row lock', group: 'g199' },
  ])('waits for $lock without keeping the holder from its group', async ({ group }) => {
    const queue = await newQueue();
    const [bulk, single] = [await begin(), await begin()];
    for (const one of named('g', 200)) {
      await send(bulk.client, queue, [one]);
    }
    // With a second overflowing transaction, no sender can skip the rows.
    await send((await begin()).client, queue, named('other', 40));
    const waiting = send(single.client, queue, [group]);
    await single.untilBlocked();
    await send(bulk.client, queue, [group]);
    await send(bulk.client, queue, named('g', 200));
    await bulk.commit();
    await waiting;
  });

  it("waits for the bulk sender's deduplication id without holding its own group", async () => {
    const queue = await newQueue();
    const [bulk, single] = [await begin(), await begin()];
    const sendWithId = (connection: Connection, group: string) =>
      sendOne(connection, queue, 'body', {
        message_group_id: group,
        message_deduplication_id: 'id',
      });
    const first = await sendWithId(bulk.client, 'first');
    await send(bulk.client, queue, named('g', 40));
    const waiting = sendWithId(single.client, 'last');
    await single.untilBlocked();
    await send(bulk.client, queue, ['last']);
    await bulk.commit();
    expect(await waiting).toEqual(first);
  });

  it('gives way to an overflow that began while it waited', async () => {
    const queue = await newQueue();
    const [first, single, bulk] = [await begin(), await begin(), await begin()];
    await send(first.client, queue, ['g0']);
    const waiting = send(single.client, queue, ['g0']);
    await single.untilBlocked();
    const overflowing = send(bulk.client, queue, named('g', 40));
    await bulk.untilBlocked();
    await first.commit();
    await overflowing;
    await single.untilBlocked();
    await bulk.commit();
    await waiting;
  });
});

it('removes the rows of overflow locks once they are old and free', async () => {
  const queue = await newQueue();
  await send(pool, queue, named('g', 100));
  const open = await begin();
  await send(open.client, queue, named('g', 40));
  await reapFifoHistory(pool, 100_000, new Date(Date.now() + 600_000));
  expect((await pool.query('select from trunkline.overflow_locks')).rowCount).toBe(40);
});

describe('Concurrent sends, publishes and redrives', () => {
  interface Step {
    kind: 'send' | 'publish' | 'redrive' | 'trigger' | 'server';
    target: number;
    groups: string[];
  }

  const at = <Item>(items: Item[], index: number) => requireDefined(items[index]);
  const groups = named('g', 300);
  const someGroups = fc.oneof(
    fc.shuffledSubarray(groups.slice(0, 4), { minLength: 1 }),
    fc.shuffledSubarray(groups, { minLength: 1, maxLength: 40 }),
    fc.shuffledSubarray(groups, { minLength: 260 }),
  );
  const target = fc.integer({ min: 0, max: 2 });
  const count = runLength({ quick: 4, full: 40 });

  /** Runs a session for each script, and checks that every group's messages are in the order of their commits. */
  async function check(scripts: Step[][]) {
    const queues = await newQueues(3);
    const queueIds = await Promise.all(queues.map(idOf));
    const topics = [[0, 1, 2], [2, 1], [0]];
    const topicNames = await Promise.all(
      topics.map((one) => topicOf(one.map((i) => at(queues, i)))),
    );
    const committed = new Map<string, string[]>();
    const holders = new Map<string, string>();

    async function transact({ client }: Session, source: string, step: Step) {
      const body = randomUUID();
      const queue = at(queues, step.target);
      const letters = step.kind === 'redrive' ? await send(pool, source, step.groups, body) : [];
      let written = step.groups;
      await client.query('begin');
      if (step.kind === 'send') {
        await send(client, queue, step.groups, body);
      } else if (step.kind === 'publish') {
        await publish(client, at(topicNames, step.target), step.groups, body);
      } else if (step.kind === 'redrive') {
        await redrive(client, source, letters, queue);
      } else if (step.kind === 'trigger') {
        await client.query(
          `select trunkline.send_message($1, $2, message_group_id => id, message_deduplication_id => $2 || id)
          from unnest($3::text[]) as id`,
          [queue, body, step.groups],
        );
      } else {
        written = await sendWithoutWaiting(
          client,
          at(queueIds, step.target),
          step.groups,
          body,
        ).catch((error) => (error.code === '55P03' ? [] : Promise.reject(error)));
      }
      const keys = (step.kind === 'publish' ? at(topics, step.target) : [step.target]).flatMap(
        (i) => written.map((group) => `${queueIds[i]} ${group}`),
      );
      expect(keys.filter((key) => holders.has(key))).toEqual([]);
      for (const key of keys) {
        holders.set(key, body);
        committed.set(key, [...(committed.get(key) ?? []), body]);
      }
      // Gives a sender that ignores the locks time to show itself.
      await sleep(5);
      for (const key of keys) {
        holders.delete(key);
      }
      await client.query('commit');
    }

    await Promise.all(
      scripts.map(async (script) => {
        const [party, source] = [await openParty(database), await newQueue()];
        await party.client.query('set lock_timeout = 0');
        for (const step of script) {
          await transact(party, source, step);
        }
      }),
    );
    const { rows } = await pool.query(
      `select queue_id || ' ' || group_id as key, array_agg(body order by id) as bodies
      from trunkline.messages where queue_id = any ($1) group by 1`,
      [queueIds],
    );
    expect(new Map(rows.map((row) => [row.key, row.bodies]))).toEqual(committed);
  }

  const scripts = (
    sessions: number,
    length: number,
    kinds: Step['kind'][],
    groups: fc.Arbitrary<string[]>,
  ) =>
    fc.sample(
      fc.array(fc.record({ kind: fc.constantFrom(...kinds), target, groups }), {
        minLength: length,
        maxLength: length,
      }),
      { numRuns: sessions },
    );

  it('never deadlock with one call each, and commit in order', async () => {
    await check(await scripts(6, count, ['send', 'publish', 'redrive', 'server'], someGroups));
  });

  it('never deadlock single sends with a sender of many calls', async () => {
    const oneGroup = fc.shuffledSubarray(groups, { minLength: 1, maxLength: 1 });
    await check([
      ...(await scripts(1, count, ['trigger'], someGroups)),
      ...(await scripts(4, 10 * count, ['send', 'server'], oneGroup)),
    ]);
  });
});
