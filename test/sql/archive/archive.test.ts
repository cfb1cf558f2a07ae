import { randomUUID } from 'node:crypto';
import { describe, expect, it, onTestFinished } from 'vitest';
import { Trunkline } from '../../../src/client/index.ts';
import { expireMessages, foldAllCountDeltas } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { openServer } from '../../support/server.ts';
import { type Connection, openSession, openSessionAs } from '../../support/sessions.ts';
import {
  call,
  createQueue,
  deleteMessage,
  receive,
  receiveOne,
  send,
} from '../../support/sql-api-calls.ts';
import { temporaryRole } from '../access/temporary-role.ts';

const database = useDatabase();
const { pool } = database;
const trunkline = new Trunkline(pool);

type Row = Record<string, unknown>;

const inSeconds = (seconds: number): Date => new Date(Date.now() + seconds * 1_000);

async function archivedQueue(attributes: Row = {}): Promise<string> {
  const queueName = await createQueue(pool, attributes);
  await trunkline.setArchiveRetention({ queueName, retentionSeconds: 3_600 });
  return queueName;
}

async function sendAll(queue: string, ...bodies: string[]): Promise<string[]> {
  const ids: string[] = [];
  for (const body of bodies) {
    ids.push((await send(pool, queue, body, { message_group_id: 'group' })).message_id);
  }
  return ids;
}

async function discard(queue: string, ids: string[], connection: Connection = pool): Promise<void> {
  await connection.query('select trunkline.discard_messages($1, $2::uuid[])', [queue, ids]);
}

async function archived(queue: string, connection: Connection = pool): Promise<Row[]> {
  const text = 'select * from trunkline.archived_messages where queue_name = $1 order by body';
  return (await connection.query(text, [queue])).rows;
}

async function statistics(queue: string): Promise<Row> {
  const text =
    'select to_json(archive) as row from trunkline.archive_statistics as archive where queue_name = $1';
  return (await pool.query(text, [queue])).rows[0]?.row;
}

async function trim(limit: number, now?: Date): Promise<number> {
  const { rows } = await pool.query('select trunkline._trim_archives($1, $2)::integer as n', [
    limit,
    now,
  ]);
  return rows[0].n;
}

async function storedRows(): Promise<number | null> {
  const text =
    'select from trunkline.archive_entries union all select from trunkline.archive_totals';
  return (await pool.query(text)).rowCount;
}

describe.each([
  { type: 'standard', attributes: {}, serverDelete: '_delete_messages' },
  {
    type: 'FIFO',
    attributes: { FifoQueue: true, ContentBasedDeduplication: true },
    serverDelete: '_delete_fifo_messages',
  },
])('a $type queue', ({ attributes, serverDelete }) => {
  it.each([
    'delete_message($1, $2)',
    'delete_message_or_ignore($1, $2)',
    'delete_message_batch($1, array[$2])',
    'delete_message_batch_or_ignore($1, array[$2, $2])',
    `${serverDelete}(trunkline._find_queue($1, 'any'), array[$2, $2], true)`,
  ])('records %s once, in its transaction', async (statement) => {
    const queue = await archivedQueue(attributes);
    const [id] = await sendAll(queue, '{"order": 1}');
    const values = [queue, (await receiveOne(pool, queue)).receipt_handle];
    await pool.query(`select trunkline.record_message_error($1, $2, 'Slow')`, values);
    const session = await openSession(database);
    await session.query('begin');
    await session.query(`select trunkline.${statement}`, values);
    expect(await archived(queue, session)).toMatchObject([
      {
        message_id: id,
        outcome: 'deleted',
        receive_count: 1,
        body_json: { order: 1 },
        last_error: 'Slow',
      },
    ]);
    await session.query('rollback');
    expect(await archived(queue)).toEqual([]);
  });

  it('records discards and expiry, but not stale deletes or dead-lettering', async () => {
    const dead = await archivedQueue(attributes);
    const deadLetterTargetArn = `arn:aws:sqs:us-east-1:000000000000:${dead}`;
    const queue = await archivedQueue({
      ...attributes,
      MessageRetentionPeriod: 600,
      RedrivePolicy: JSON.stringify({ deadLetterTargetArn, maxReceiveCount: 2 }),
    });
    await sendAll(queue, 'poison');
    const stale = await receiveOne(pool, queue, { visibility_timeout: 0 });
    await receiveOne(pool, queue, { visibility_timeout: 0 });
    await call(pool, 'delete_message_or_ignore', {
      queue_name: queue,
      receipt_handle: stale.receipt_handle,
    });
    expect(await receive(pool, queue)).toEqual([]);
    expect(await receive(pool, dead)).toHaveLength(1);
    await discard(queue, await sendAll(queue, 'a'));
    await sendAll(queue, 'b');
    await expireMessages(pool, 100, inSeconds(601));
    expect(await archived(queue)).toMatchObject([
      { body: 'a', outcome: 'discarded', receive_count: 0, processing_time: null },
      { body: 'b', outcome: 'expired', waiting_time: null },
    ]);
    expect(await archived(dead)).toEqual([]);
  });

  it('replays in the original order, as often as asked', async () => {
    const queueName = await archivedQueue(attributes);
    const ids = (await sendAll(queueName, 'a', 'b', 'c')).reverse();
    for (const id of ids) {
      await discard(queueName, [id]);
    }
    const unknown = randomUUID();
    const results = await trunkline.replayMessages({
      queueName,
      messageIds: [...ids, ...ids, unknown],
    });
    await trunkline.replayMessages({ queueName, messageIds: ids });
    const received = await receive(pool, queueName, { max_number_of_messages: 10 });
    expect(received.map(({ body }) => body).join('')).toBe('abcabc');
    expect(results).toEqual([
      ...ids.map((messageId, index) => ({
        messageId,
        outcome: 'replayed',
        newMessageId: received[2 - index]?.message_id,
      })),
      { messageId: unknown, outcome: 'not_found', newMessageId: undefined },
    ]);
    expect(await archived(queueName)).toHaveLength(3);
  });

  it('is searched with the filters of the backlog', async () => {
    const queueName = await archivedQueue(attributes);
    const [id] = await sendAll(queueName, "100% o'clock");
    await deleteMessage(pool, queueName, (await receiveOne(pool, queueName)).receipt_handle);
    await discard(queueName, await sendAll(queueName, '1000'));
    await sendAll(queueName, '100 waiting');
    const search = async (filter: object): Promise<string[]> => {
      const given = { queue_name: queueName, filter };
      const steps = await call<{ messages: { state: string }[] }>(pool, 'search_messages', given);
      return steps.flatMap(({ messages }) => messages.map(({ state }) => state));
    };
    expect(await search({ text: '100' })).toEqual(['visible']);
    expect(await search({ state: 'archived', group: 'group' })).toEqual(['deleted', 'discarded']);
    expect(await search({ state: 'archived', text: '100%' })).toEqual(['deleted']);
    expect(await search({ state: 'archived', id })).toEqual(['deleted']);
    expect(await search({ state: 'discarded' })).toEqual(['discarded']);
  });
});

it('replays attributes and the trace header', async () => {
  const queueName = await archivedQueue();
  const attributes = { key: { DataType: 'Binary', BinaryValue: 'AQI=' } };
  const trace_header = 'Root=1-5759e988-bd862e3fe1be46a994272793';
  const sent = await send(pool, queueName, 'a', {
    message_attributes: JSON.stringify(attributes),
    trace_header,
  });
  await discard(queueName, [sent.message_id]);
  await trunkline.replayMessages({ queueName, messageIds: [sent.message_id] });
  expect(await receiveOne(pool, queueName)).toMatchObject({
    message_attributes: attributes,
    trace_header,
    receive_count: 1,
  });
});

it('is off by default, rejects bad input, and adds no queue attribute', async () => {
  const queueName = await createQueue(pool);
  const before = await trunkline.getQueueAttributes({ queueName });
  const messageIds = await sendAll(queueName, 'a');
  await discard(queueName, messageIds);
  for (const [retention_seconds, code] of [
    [-1, 'TQ012'],
    [2 ** 40, 'TQ012'],
    [null, 'TQ013'],
  ]) {
    await expect(
      call(pool, 'set_archive_retention', { queue_name: queueName, retention_seconds }),
    ).rejects.toMatchObject({ code });
  }
  await expect(trunkline.replayMessages({ queueName, messageIds })).rejects.toThrow(
    'has no archive',
  );
  await trunkline.setArchiveRetention({ queueName, retentionSeconds: 60 });
  await expect(trunkline.replayMessages({ queueName, messageIds: ['17'] })).rejects.toThrow('UUID');
  expect(await archived(queueName)).toEqual([]);
  expect(await trunkline.getQueueAttributes({ queueName })).toEqual(before);
});

it('needs peek to read, send as well to replay, and manage to configure', async () => {
  const [own, secret] = [await archivedQueue(), await archivedQueue()];
  const ids = await sendAll(own, '1');
  await discard(own, ids);
  await discard(secret, await sendAll(secret, 'not a number'));
  const role = await temporaryRole(pool);
  const grant = (queue: string, privileges: string[]): Promise<unknown> =>
    pool.query('select trunkline.grant_queues($1, $2, $3)', [role, queue, privileges]);
  await grant(own, ['peek']);
  await grant(secret, ['send', 'manage']);
  const session = await openSessionAs(database, role);
  // The cast would fail, and quote the body, if it ever saw the other queue.
  const { rows } = await session.query(
    'select body from trunkline.archived_messages where body::integer = 1',
  );
  expect(rows).toEqual([{ body: '1' }]);
  const replay = (queue: string): Promise<unknown> =>
    session.query('select trunkline.replay_messages($1, $2::uuid[])', [queue, ids]);
  const denied = { code: '42501' };
  await expect(replay(own)).rejects.toMatchObject(denied);
  await expect(replay(secret)).rejects.toMatchObject(denied);
  await expect(
    call(session, 'set_archive_retention', { queue_name: own, retention_seconds: 0 }),
  ).rejects.toMatchObject(denied);
  await grant(own, ['peek', 'send']);
  await replay(own);
  expect(await receive(pool, own)).toHaveLength(1);
});

it('reports percentiles of waiting and processing time', async () => {
  const queue = await archivedQueue();
  await pool.query('select trunkline.send_message($1, n::text) from generate_series(1, 100) as n', [
    queue,
  ]);
  const received = await receive(pool, queue, { max_number_of_messages: 100 });
  await pool.query(
    `update trunkline.messages
    set sent_at = first_received_at - body::integer * interval '1 second',
      received_at = received_at - body::integer * interval '10 minutes'
    where queue_id = (select id from trunkline.queues where name = $1)`,
    [queue],
  );
  await call(pool, 'delete_message_batch', {
    queue_name: queue,
    receipt_handles: received.map((message) => message.receipt_handle),
  });
  await discard(queue, await sendAll(queue, 'not timed'));
  expect(await statistics(queue)).toMatchObject({
    message_count: 101,
    sample_size: 100,
    waiting_p50: '00:00:50',
    waiting_p95: '00:01:35',
    waiting_p99: '00:01:39',
    processing_p50: expect.stringMatching(/^08:2/),
    processing_p95: expect.stringMatching(/^15:5/),
    processing_p99: expect.stringMatching(/^16:3/),
  });
});

it('keeps its size exact through counting, a late commit and trimming', async () => {
  await trim(10_000, inSeconds(10_000));
  const queue = await archivedQueue();
  await discard(queue, await sendAll(queue, 'a', 'b', 'c'));
  await foldAllCountDeltas(pool);
  const late = await openSession(database);
  await late.query('begin');
  await discard(queue, await sendAll(queue, 'd'), late);
  await discard(queue, await sendAll(queue, 'e'));
  const uncounted = await statistics(queue);
  expect(await trim(100)).toBe(3);
  expect(await statistics(queue)).toEqual(uncounted);
  await late.query('commit');
  for (const left of [3, 1, 0]) {
    await trim(2, inSeconds(3_700));
    expect(await statistics(queue)).toMatchObject({
      message_count: left,
      size_bytes: (left * Number(uncounted['size_bytes'])) / 4,
    });
  }
  expect(await storedRows()).toBe(0);
});

it('survives a purge, and is removed without a server once turned off or deleted', async () => {
  await trim(10_000, inSeconds(10_000));
  const [off, deleted] = [await archivedQueue(), await archivedQueue()];
  for (const queueName of [off, deleted]) {
    await discard(queueName, (await sendAll(queueName, 'kept', 'purged')).slice(0, 1));
    await trunkline.purgeQueue({ queueName });
    await trunkline.setQueueAttributes({ queueName, attributes: { DelaySeconds: 1 } });
    await trunkline.setArchiveRetention({ queueName, retentionSeconds: 7_200 });
    expect(await archived(queueName)).toMatchObject([{ body: 'kept' }]);
  }
  await trunkline.setArchiveRetention({ queueName: off, retentionSeconds: 0 });
  await trunkline.deleteQueue({ queueName: deleted });
  await trunkline.createQueue({ queueName: deleted });
  for (const queueName of [off, deleted]) {
    await trunkline.setArchiveRetention({ queueName, retentionSeconds: 3_600 });
    expect(await archived(queueName)).toEqual([]);
  }
  await pool.query('call trunkline.run_maintenance()');
  expect(await storedRows()).toBe(0);
});

it('is trimmed by a server', async () => {
  const queueName = await archivedQueue();
  await discard(queueName, await sendAll(queueName, 'a'));
  await pool.query(
    `update trunkline.archive_entries set archived_at = archived_at - interval '1 day'`,
  );
  expect(await archived(queueName)).toEqual([]);
  const server = await openServer(database.url);
  onTestFinished(() => server.close());
  await expect.poll(storedRows).toBe(0);
});

it('rejects a replay without an array of IDs', async () => {
  const request = { queueName: await archivedQueue(), messageIds: undefined as never };
  await expect(trunkline.replayMessages(request)).rejects.toThrow('messageIds must be an array');
});

it('replays the right message after a copy that left the sequences behind', async () => {
  const queueName = await archivedQueue();
  const messageIds = await sendAll(queueName, 'before');
  await discard(queueName, messageIds);
  await pool.query(`
    select setval('trunkline.queues_id_seq', 1, false), setval('trunkline.messages_id_seq', last_value, false)
    from trunkline.messages_id_seq;
    select trunkline._catch_up_sequences()`);
  await discard(queueName, await sendAll(queueName, 'after'));
  await trunkline.replayMessages({ queueName, messageIds });
  expect(await receiveOne(pool, queueName)).toMatchObject({ body: 'before' });
});
