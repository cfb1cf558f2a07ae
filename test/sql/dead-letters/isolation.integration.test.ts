import { describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { setDefaultLevel, stricterLevels } from '../../support/isolation.ts';
import { type Connection, openParty, openSession } from '../../support/sessions.ts';

const database = useDatabase();
const { pool } = database;
let lastQueue = 0;

/** Returns a queue whose first messages are exhausted. In a FIFO queue, each blocks a group with one good message. */
async function createBlockedQueue(
  isFifo: boolean,
  exhausted: number,
  good: number,
): Promise<string> {
  lastQueue += 1;
  const name = `queue-${lastQueue}${isFifo ? '.fifo' : ''}`;
  const kind = isFifo ? { FifoQueue: true, ContentBasedDeduplication: true } : {};
  const deadLetterTargetArn = `arn:aws:sqs:us-east-1:000000000000:dead-${name}`;
  await pool.query('select trunkline.create_queue($1, $2)', [`dead-${name}`, kind]);
  await pool.query('select trunkline.create_queue($1, $2)', [
    name,
    { ...kind, RedrivePolicy: { deadLetterTargetArn, maxReceiveCount: 1 } },
  ]);
  const send = (prefix: string, count: number) =>
    pool.query(
      `select from trunkline.send_message_batch(
        $1,
        array(select $2 || n from generate_series(1, $3) as n),
        message_group_ids => case when $4 then array(select n::text from generate_series(1, $3) as n) end
      )`,
      [name, prefix, count, isFifo],
    );
  await send(`${name} bad `, exhausted);
  await pool.query(`update trunkline.messages set receive_count = 1 where starts_with(body, $1)`, [
    `${name} bad`,
  ]);
  await send('good ', good);
  return name;
}

async function receive(connection: Connection, name: string): Promise<string[]> {
  const { rows } = await connection.query('select body from trunkline.receive_message($1, 10)', [
    name,
  ]);
  return rows.map(({ body }) => body);
}

async function deadLetters(name: string): Promise<number | null> {
  const query = 'select from trunkline.queue_messages where queue_name = $1';
  return (await pool.query(query, [`dead-${name}`])).rowCount;
}

const kinds = [
  { kind: 'standard', isFifo: false },
  { kind: 'FIFO', isFifo: true },
];

describe.each(stricterLevels)(
  'Under %s, maintenance dead-letters what a receive skipped',
  (level) => {
    it.each(kinds)('in a $kind queue, step by step at the same level', async ({ isFifo }) => {
      const name = await createBlockedQueue(isFifo, 150, 150);
      const session = await openSession(database);
      await setDefaultLevel(session, level);
      await receive(session, name);
      await receive(session, name);
      expect((await pool.query('select from trunkline.unfinished_receives')).rowCount).toBe(1);
      for (let force = true, hasMore = true; hasMore; force = false) {
        const { rows } = await session.query(
          'select trunkline.run_maintenance_step($1) as has_more',
          [force],
        );
        hasMore = rows[0].has_more;
      }
      expect(await deadLetters(name)).toBe(150);
      expect(await receive(session, name)).toHaveLength(10);
    });

    it.each(kinds)('in a $kind queue, while the next receive is still open', async ({ isFifo }) => {
      const name = await createBlockedQueue(isFifo, 3, 5);
      const party = await openParty(database);
      await party.begin(level);
      await receive(party.client, name);
      await party.commit();
      await party.begin(level);
      await receive(party.client, name);
      await pool.query('call trunkline.run_maintenance()');
      expect(await deadLetters(name)).toBe(3);
      await party.rollback();
    });
  },
);

it('unblocks a standard queue with more exhausted messages than a receive looks past', async () => {
  const name = await createBlockedQueue(false, 10_500, 1);
  const session = await openSession(database);
  await setDefaultLevel(session, 'repeatable read');
  expect(await receive(session, name)).toEqual([]);
  await session.query(`call trunkline.run_maintenance('1 hour')`);
  expect(await receive(session, name)).toEqual(['good 1']);
});

it.each([null, 10])(
  'delivers a message behind 2,000 exhausted ones with a limit per group of %s',
  async (limit) => {
    const name = await createBlockedQueue(false, 2_000, 1);
    await pool.query('select trunkline.set_queue_limits($1, max_in_flight_per_group => $2)', [
      name,
      limit,
    ]);
    const session = await openSession(database);
    await setDefaultLevel(session, 'repeatable read');
    expect(await receive(session, name)).toEqual(['good 1']);
  },
);
