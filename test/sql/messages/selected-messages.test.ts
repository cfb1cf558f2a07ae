import { describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { type Connection, openSession } from '../../support/sessions.ts';
import {
  call,
  createQueue,
  deleteMessage,
  receive,
  receiveOne,
  type SqlReceived,
  send,
} from '../../support/sql-api-calls.ts';
import { onlyItem } from '../../support/values.ts';

const database = useDatabase();
const { pool } = database;

interface Stored {
  id: string;
  body: string;
  message_id: string;
  receive_count: number;
}

async function storedIn(queueName: string): Promise<Stored[]> {
  const { rows } = await pool.query<Stored>(
    `select message.id, message.body, message.message_id, message.receive_count
    from trunkline.messages as message
    where message.queue_id = (select id from trunkline.queues where name = $1)
    order by message.id`,
    [queueName],
  );
  return rows;
}

/** How many messages the counts of a queue say there are. */
async function countedIn(queueName: string): Promise<number> {
  const { rows } = await pool.query<{ count: number }>(
    `select (totals.added - totals.removed)::integer as count
    from trunkline.queues as queue
    cross join lateral trunkline._queue_totals(queue.id) as totals
    where queue.name = $1`,
    [queueName],
  );
  return onlyItem(rows).count;
}

async function outcomesOf(
  action: 'delete' | 'move',
  queueName: string,
  ids: readonly string[],
  {
    destination,
    takesInFlight = false,
    connection = pool,
  }: { destination?: string; takesInFlight?: boolean; connection?: Connection } = {},
): Promise<string[]> {
  const { rows } = await connection.query<{ outcomes: string[] }>(
    action === 'delete'
      ? `select trunkline._delete_selected_messages(queue, $2, $3) as outcomes
        from trunkline.queues as queue
        where queue.name = $1`
      : `select trunkline._move_selected_messages(queue, destination, $2, $3) as outcomes
        from trunkline.queues as queue
        cross join trunkline.queues as destination
        where queue.name = $1 and destination.name = $4`,
    [queueName, ids, takesInFlight, ...(action === 'move' ? [destination] : [])],
  );
  return onlyItem(rows).outcomes;
}

const kinds = [
  { kind: 'standard', attributes: {} },
  { kind: 'FIFO', attributes: { FifoQueue: true, ContentBasedDeduplication: true } },
];

describe.each(kinds)('Selected messages of a $kind queue', ({ kind, attributes }) => {
  const group = (name: string) => (kind === 'FIFO' ? { message_group_id: name } : {});

  it('are deleted, but for those that a consumer has', async () => {
    const queueName = await createQueue(pool, attributes);
    await send(pool, queueName, 'received', group('a'));
    const received = await receiveOne(pool, queueName);
    await send(pool, queueName, 'behind', group('a'));
    await send(pool, queueName, 'poison', group('b'));
    await send(pool, queueName, 'next', group('b'));
    const ids = (await storedIn(queueName)).map(({ id }) => id);
    expect(await outcomesOf('delete', queueName, [...ids.slice(0, 3), '999999999'])).toEqual([
      'in_flight',
      'done',
      'done',
      'missing',
    ]);
    expect((await storedIn(queueName)).map(({ body }) => body)).toEqual(['received', 'next']);
    expect(await countedIn(queueName)).toBe(2);
    expect((await receiveOne(pool, queueName)).body).toBe('next');
    await deleteMessage(pool, queueName, received.receipt_handle);
  });

  it('are dead letters in the dead-letter queue, and start anew in any other', async () => {
    const dead = await createQueue(pool, attributes);
    const other = await createQueue(pool, attributes);
    const queueName = await createQueue(pool, {
      ...attributes,
      RedrivePolicy: {
        deadLetterTargetArn: `arn:aws:sqs:us-east-1:000000000000:${dead}`,
        maxReceiveCount: 5,
      },
    });
    for (const body of ['first', 'second']) {
      await send(pool, queueName, body, group('a'));
    }
    await receive(pool, queueName, { max_number_of_messages: 2, visibility_timeout: 0 });
    const [first, second] = await storedIn(queueName);
    expect(await outcomesOf('move', queueName, [first?.id ?? ''], { destination: dead })).toEqual([
      'done',
    ]);
    expect(await outcomesOf('move', queueName, [second?.id ?? ''], { destination: other })).toEqual(
      ['done'],
    );

    const letter = await receiveOne(pool, dead);
    expect(letter).toMatchObject({ message_id: first?.message_id, receive_count: 2 });
    expect(letter.dead_letter_queue_source_arn).toContain(queueName);
    const anew = await receiveOne(pool, other);
    expect(anew).toMatchObject({ body: 'second', receive_count: 1 });
    expect(anew.message_id).not.toBe(second?.message_id);
    expect(await Promise.all([queueName, dead, other].map(countedIn))).toEqual([0, 1, 1]);
  });

  it('get the delay of their destination, unless they become dead letters', async () => {
    const delayed = { ...attributes, DelaySeconds: 900 };
    const [dead, other] = [await createQueue(pool, delayed), await createQueue(pool, delayed)];
    const queueName = await createQueue(pool, {
      ...attributes,
      RedrivePolicy: { deadLetterTargetArn: dead, maxReceiveCount: 5 },
    });
    for (const destination of [dead, other]) {
      await send(pool, queueName, destination, group('a'));
      const { id } = onlyItem(await storedIn(queueName));
      expect(await outcomesOf('move', queueName, [id], { destination })).toEqual(['done']);
    }
    expect(await receive(pool, dead)).toHaveLength(1);
    expect(await receive(pool, other)).toEqual([]);
  });

  it('are taken from their consumer when that is wanted', async () => {
    const queueName = await createQueue(pool, attributes);
    const other = await createQueue(pool, attributes);
    for (const body of ['poison', 'next']) {
      await send(pool, queueName, body, group('a'));
    }
    expect((await receiveOne(pool, queueName)).body).toBe('poison');
    const ids = (await storedIn(queueName)).slice(0, 1).map(({ id }) => id);
    const options = { destination: other, takesInFlight: true };
    expect(await outcomesOf('move', queueName, ids, options)).toEqual(['done']);
    expect((await receiveOne(pool, queueName)).body).toBe('next');
    expect((await receiveOne(pool, other)).body).toBe('poison');
  });

  it('are left to a transaction that is just receiving them', async () => {
    const queueName = await createQueue(pool, attributes);
    await send(pool, queueName, 'wanted', group('a'));
    const ids = (await storedIn(queueName)).map(({ id }) => id);
    const consumer = await openSession(database);
    await consumer.query('begin');
    await receiveOne(consumer, queueName);
    const operator = await openSession(database);
    await operator.query(`set lock_timeout = '1s'`);
    const remove = () => outcomesOf('delete', queueName, ids, { connection: operator });
    expect(await remove()).toEqual(['busy']);
    await consumer.query('commit');
    expect(await remove()).toEqual(['in_flight']);
  });

  it('are each deleted, moved or consumed once beside consumers', async () => {
    const queueName = await createQueue(pool, attributes);
    const other = await createQueue(pool, attributes);
    const bodies = Array.from({ length: 200 }, (_, index) => `message ${index}`);
    for (const [index, body] of bodies.entries()) {
      await send(pool, queueName, body, group(`g${index % 20}`));
    }
    const stored = await storedIn(queueName);
    const consumed: string[] = [];
    const consume = async () => {
      const session = await openSession(database);
      for (;;) {
        const messages: SqlReceived[] = await receive(session, queueName, {
          max_number_of_messages: 5,
        });
        for (const { body, receipt_handle } of messages) {
          await deleteMessage(session, queueName, receipt_handle);
          consumed.push(body);
        }
        if (messages.length === 0 && (await storedIn(queueName)).length === 0) {
          return;
        }
      }
    };
    const chosen = { delete: [] as string[], move: [] as string[] };
    const select = async (action: 'delete' | 'move', remainder: number) => {
      // At the front, where consumers are, too.
      const ids = stored.filter((_, index) => index % 4 === remainder);
      for (let start = 0; start < ids.length; start += 20) {
        const some = ids.slice(start, start + 20);
        const outcomes = await outcomesOf(
          action,
          queueName,
          some.map(({ id }) => id),
          { destination: other },
        );
        chosen[action].push(
          ...some.filter((_, index) => outcomes[index] === 'done').map(({ body }) => body),
        );
      }
    };
    await Promise.all([consume(), consume(), consume(), select('delete', 0), select('move', 1)]);

    const moved = (await storedIn(other)).map(({ body }) => body);
    expect(moved.sort()).toEqual(chosen.move.sort());
    expect(moved.length).toBeGreaterThan(0);
    expect(chosen.delete.length).toBeGreaterThan(0);
    expect([...consumed, ...chosen.delete, ...moved].sort()).toEqual(bodies.sort());
    expect(await countedIn(queueName)).toBe(0);
    expect(await countedIn(other)).toBe(moved.length);
    const left = await call(pool, 'receive_message', {
      queue_name: other,
      max_number_of_messages: moved.length,
    });
    expect(left).toHaveLength(moved.length);
  });
});
