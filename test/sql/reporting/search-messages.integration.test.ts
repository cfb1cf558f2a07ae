import { beforeAll, describe, expect, it } from 'vitest';
import { innerMessage } from '../../../src/admin/envelope.ts';
import type { DescribedMessage } from '../../../src/core/messages/message-search.ts';
import { useDatabase } from '../../support/database.ts';
import { call, createQueue, receive, type SqlSent, send } from '../../support/sql-api-calls.ts';
import { onlyItem } from '../../support/values.ts';

const { pool } = useDatabase();

interface Step {
  messages: DescribedMessage[];
  examined: number;
  next_cursor: string | null;
}

async function search(queue: string, filter: unknown, options = {}, between = async () => {}) {
  const given = { queue_name: queue, filter: JSON.stringify(filter), ...options };
  const steps: Step[] = [];
  do {
    const cursor = steps.at(-1)?.next_cursor;
    steps.push(onlyItem(await call<Step>(pool, 'search_messages', { cursor, ...given })));
    await between();
  } while (steps.at(-1)?.next_cursor);
  return {
    bodies: steps.flatMap(({ messages }) => messages.map(({ body }) => body)),
    examined: steps.map(({ examined }) => examined),
  };
}

async function fill(count: number, padding = 0): Promise<string> {
  const queue = await createQueue(pool);
  await pool.query(
    `select count(*) from trunkline.send_message_batch(
      $1, array(select '<' || n || '>' || repeat(' ', $3) from generate_series(1, $2) as n)
    )`,
    [queue, count, padding],
  );
  return queue;
}

describe.each([{}, { FifoQueue: true, ContentBasedDeduplication: true }])('filters %j', (type) => {
  const odd = `100% _x_ \\ '); -- $1 <b>é😀`;
  let queue: string;
  let sent: SqlSent;
  beforeAll(async () => {
    queue = await createQueue(pool, type);
    await send(pool, queue, 'first', { message_group_id: 'g1' });
    await receive(pool, queue, { visibility_timeout: 3_600 });
    sent = await send(pool, queue, odd, {
      message_group_id: 'g2',
      message_attributes: JSON.stringify({ tenant: { DataType: 'String', StringValue: 'a=b' } }),
    });
    await send(pool, queue, 'last', { message_group_id: 'g1' });
  });

  it.each([
    [null, ['first', odd, 'last']],
    [{ text: 'st' }, ['first', 'last']],
    [{ text: 'ST' }, []],
    [{ text: '%' }, [odd]],
    [{ text: '_' }, [odd]],
    [{ text: odd }, [odd]],
    [{ text: 'g2' }, [odd]],
    [{ attribute: 'tenant' }, [odd]],
    [{ attribute: 'tenant=a=b' }, [odd]],
    [{ attribute: 'tenant=a' }, []],
    [{ group: 'g1' }, ['first', 'last']],
    [{ group: 'g1', state: 'in_flight' }, ['first']],
    [{ source: 'orders' }, []],
    [{ id: '10999999999999999999' }, []],
  ])('%j', async (filter, bodies) => {
    expect((await search(queue, filter)).bodies).toEqual(bodies);
    const backwards = { newest_first: true, max_number_of_messages: 1 };
    expect((await search(queue, filter, backwards)).bodies).toEqual(bodies.toReversed());
  });

  it('finds a message by its ID or sequence number', async () => {
    const id = sent.message_id;
    for (const filter of [{ id }, { text: id }, { id: sent.sequence_number ?? id.toUpperCase() }]) {
      expect((await search(queue, filter)).bodies).toEqual([odd]);
    }
  });
});

it('finds errors, also in dead letters that have only the attribute', async () => {
  const queue_name = await createQueue(pool);
  await send(pool, queue_name, 'failed');
  const { receipt_handle } = onlyItem(await receive(pool, queue_name));
  await pool.query('select trunkline.record_message_error($1, $2, $3)', [
    queue_name,
    receipt_handle,
    'fetch failed\nconnect ECONNREFUSED 10.0.0.7:443',
  ]);
  await send(pool, queue_name, 'older', {
    message_attributes: JSON.stringify({
      DeadLetterReason: { DataType: 'String', StringValue: 'ECONNREFUSED' },
    }),
  });
  await send(pool, queue_name, 'about ECONNREFUSED');
  await send(pool, queue_name, 'other');
  const find = async (filter: object) => (await search(queue_name, filter)).bodies;
  expect(await find({ error: 'ECONNREFUSED' })).toEqual(['failed', 'older']);
  expect(await find({ text: 'ECONNREFUSED' })).toEqual(['failed', 'older', 'about ECONNREFUSED']);
  expect(await find({ error: ':443', text: 'older' })).toEqual([]);
});

it('selects by the time sent, or in the archive by the time archived', async () => {
  const queue = await createQueue(pool);
  await pool.query('select trunkline.set_archive_retention($1, 86400)', [queue]);
  const nowMs = Date.now();
  const hoursAgo = (hours: number) => new Date(nowMs - hours * 3_600_000);
  const ids: string[] = [];
  for (const hours of [3, 2, 1]) {
    const { message_id } = await send(pool, queue, `${hours}h`);
    await pool.query('update trunkline.messages set sent_at = $1 where message_id = $2', [
      hoursAgo(hours),
      message_id,
    ]);
    ids.push(message_id);
  }
  const find = async (filter: object) => (await search(queue, filter)).bodies;
  expect(await find({ since: hoursAgo(2) })).toEqual(['2h', '1h']);
  expect(await find({ until: hoursAgo(2) })).toEqual(['3h']);
  expect(
    await find({ since: hoursAgo(1.5).toISOString().replace('Z', '+01:00'), until: hoursAgo(1) }),
  ).toEqual(['2h']);
  await pool.query('select trunkline.discard_messages($1, $2::uuid[])', [queue, ids]);
  expect(await find({ state: 'archived', since: hoursAgo(0.5) })).toEqual(['3h', '2h', '1h']);
  expect(await find({ state: 'archived', until: hoursAgo(0.5) })).toEqual([]);
});

describe("a topic's envelope", () => {
  const quoted = '{"order": 17, "path": "C:\\new"}\nsecond line';
  let queue: string;
  beforeAll(async () => {
    queue = await createQueue(pool);
    await pool.query(`select trunkline.create_topic('events'), trunkline.subscribe('events', $1)`, [
      queue,
    ]);
    const attributes = { tenant: { DataType: 'String', StringValue: 'a="b"' } };
    await pool.query(`select trunkline.publish('events', $1::text, null, $2::jsonb)`, [
      quoted,
      attributes,
    ]);
    await pool.query(`select trunkline.publish('events', 'tenant order 17')`);
    await send(pool, queue, '{\n  "Type" : "Notification", cut off \\"order\\": 17 tenant');
  });

  it.each([
    [{ text: '"order": 17' }, 1],
    [{ text: quoted }, 1],
    [{ text: 'C:\\new' }, 1],
    // The envelope has a backslash, an n and "ew", but the message has no line break there.
    [{ text: '\new' }, 0],
    [{ text: ':events' }, 0],
    [{ text: 'UNSIGNED' }, 0],
    // Only the malformed envelope is shown as stored, with this word and these escapes.
    [{ text: 'Notification' }, 1],
    [{ text: '\\"order\\"' }, 1],
    // As in other messages, attributes are not text.
    [{ text: 'tenant' }, 2],
    [{ attribute: 'tenant' }, 1],
    [{ attribute: 'tenant=a="b"' }, 1],
    [{ attribute: 'tenant=a' }, 0],
  ])('%j', async (filter, count) => {
    expect((await search(queue, filter)).bodies).toHaveLength(count);
  });

  it.each([0, 10_000])('hides its IDs, in the archive too (padding %i)', async (padding) => {
    const name = await createQueue(pool);
    await pool.query(
      'select trunkline.create_topic($1), trunkline.subscribe($1, $1), trunkline.set_archive_retention($1, 600)',
      [name],
    );
    await pool.query(`select trunkline.publish($1, 'an order' || repeat(' ', $2), 'Placed')`, [
      name,
      padding,
    ]);
    const { MessageId, Timestamp } = JSON.parse(onlyItem((await search(name, {})).bodies));
    for (const state of ['visible', 'archived']) {
      const count = async (text: string) => (await search(name, { text, state })).bodies.length;
      for (const text of [MessageId.slice(0, 8), Timestamp, name, 'Subject']) {
        expect([text, await count(text)]).toEqual([text, 0]);
      }
      for (const text of ['order', 'Place', MessageId]) {
        expect([text, await count(text)]).toEqual([text, 1]);
      }
      await pool.query(
        'select trunkline.delete_message($1, receipt_handle) from trunkline.receive_message($1)',
        [name],
      );
    }
  });

  it('is searched as shown, whatever its escapes and members', async () => {
    const name = await createQueue(pool);
    const start = '{\n  "Type" : "Notification",';
    const imported = [
      `${start} "TopicArn": "t", "Message": "caf\\u00e9"}`,
      `${start} "TopicArn": "t", "Message": "a\\/b"}`,
      `${start} "Message": "no topic"}`,
      `${start} "TopicArn": "t", "Message": 17}`,
    ];
    for (const body of imported) {
      await send(pool, name, body);
    }
    for (const text of ['café', 'u00e9', 'a/b', '\\', 'Message', '17', '"t"']) {
      expect([text, (await search(name, { text })).bodies]).toEqual([
        text,
        imported.filter((body) => innerMessage(body).includes(text)),
      ]);
    }
  });
});

it.each([
  [{ since: 'yesterday' }, {}, 'ISO 8601'],
  [{ since: '2030-01-31T09:30:00' }, {}, 'with a time zone'],
  [{ until: '2030-02-30T09:30Z' }, {}, 'ISO 8601'],
  [{ until: '2030-01-31T09:30+99' }, {}, 'ISO 8601'],
  [{ since: '2030-01-31T09:30Z', until: '2030-01-31T09:00Z' }, {}, 'later than since'],
  [{ body: 'a' }, {}, 'The filters are'],
  [{ text: '' }, {}, '1 to 1024 characters'],
  [{ text: null }, {}, '1 to 1024 characters'],
  [{ text: 'a'.repeat(1025) }, {}, '1 to 1024 characters'],
  [{ id: '9'.repeat(20) }, {}, 'a message id or a sequence number'],
  [{ state: 'dead' }, {}, 'visible, in_flight or delayed'],
  [{ attribute: '=a' }, {}, 'name=value'],
  [['text'], {}, 'JSON object'],
  [{}, { cursor: '[9,1)' }, 'previous step'],
  [{}, { cursor: 'next' }, 'previous step'],
  [{}, { max_number_of_messages: 0 }, 'between 1 and 1000'],
])('rejects invalid input %#', async (filter, options, message) => {
  await expect(search(await createQueue(pool), filter, options)).rejects.toMatchObject({
    code: 'TQ012',
    message: expect.stringContaining(message),
  });
});

it('bounds a step by messages', async () => {
  expect(await search(await fill(20_002), { text: '<2000' })).toEqual({
    bodies: ['<2000>', '<20000>', '<20001>', '<20002>'],
    examined: [20_000, 2],
  });
});

it('bounds a step by bytes', async () => {
  const { bodies, examined } = await search(await fill(20, 1_000_000), { text: '<18>' });
  expect(bodies.map((body) => body.trim())).toEqual(['<18>']);
  expect(examined).toEqual([17, 3]);
});

it('returns each message once and ends, while others receive and send', async () => {
  const queue = await fill(3);
  const { bodies } = await search(queue, {}, { max_number_of_messages: 1 }, async () => {
    await receive(pool, queue);
    await send(pool, queue, 'later');
  });
  expect(bodies).toEqual(['<1>', '<2>', '<3>']);
});

it('skips expired messages, and handles an empty queue', async () => {
  const queue = await createQueue(pool);
  expect(await search(queue, {})).toEqual({ bodies: [], examined: [0] });
  await send(pool, queue, 'expired');
  await pool.query(`update trunkline.messages set sent_at = '2000-01-01' where body = 'expired'`);
  expect(await search(queue, {})).toEqual({ bodies: [], examined: [1] });
});
