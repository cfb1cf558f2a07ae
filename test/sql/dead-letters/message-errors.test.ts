import { describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { type Connection, openParty } from '../../support/sessions.ts';
import {
  call,
  createQueue,
  deleteMessage,
  receive,
  receiveOne,
  send,
} from '../../support/sql-api-calls.ts';
import { moveQueue, transferAll } from '../../support/transfers.ts';

const database = useDatabase();
const { pool } = database;
const other = useDatabase();

async function record(queue: string, handle: unknown, error: unknown, on: Connection = pool) {
  const statement = 'select trunkline.record_message_error($1, $2, $3) as is_recorded';
  return (await on.query(statement, [queue, handle, error])).rows[0].is_recorded;
}

async function read(view: string, queue: string, on: Connection = pool) {
  const statement = `select * from trunkline.${view} where queue_name = $1 order by reason`;
  return (await on.query(statement, [queue])).rows;
}

describe.each([{}, { FifoQueue: true, ContentBasedDeduplication: true }])('%j', (type) => {
  async function createQueues(maxReceiveCount: number) {
    const dead = await createQueue(pool, type);
    const deadLetterTargetArn = `arn:aws:sqs:us-east-1:000000000000:${dead}`;
    const RedrivePolicy = JSON.stringify({ deadLetterTargetArn, maxReceiveCount });
    return { dead, queue: await createQueue(pool, { ...type, RedrivePolicy }) };
  }

  async function deliver(queue: string, body: string, visibility_timeout = 0): Promise<string> {
    await send(pool, queue, body, { message_group_id: 'g' });
    return (await receiveOne(pool, queue, { visibility_timeout })).receipt_handle;
  }

  it('records a bounded error for the latest receive only', async () => {
    const { queue } = await createQueues(9);
    const stale = await deliver(queue, 'a');
    const { receipt_handle } = await receiveOne(pool, queue, { visibility_timeout: 3_600 });
    expect(await record(queue, receipt_handle, `\x1b${'é'.repeat(5_000)}`)).toBe(true);
    expect(await record(queue, stale, 'late')).toBe(false);
    await expect(record(queue, 'nonsense', 'a')).rejects.toMatchObject({ code: 'TQ007' });
    expect(await read('queue_messages', queue)).toMatchObject([
      { state: 'in_flight', last_error: `?${'é'.repeat(1_023)}`, last_error_at: expect.any(Date) },
    ]);
  });

  it.each(['', null])('accepts the error %j, and forgets the earlier one', async (error) => {
    const { queue, dead } = await createQueues(2);
    const fail = (receipt_handle: string) =>
      call(pool, 'fail_message', { queue_name: queue, receipt_handle, error, retry_in_seconds: 0 });
    const withoutError = [{ last_error: null, last_error_at: expect.any(Date) }];

    const first = await deliver(queue, 'a', 3_600);
    await record(queue, first, 'Earlier');
    expect(await record(queue, first, error)).toBe(true);
    expect(await read('queue_messages', queue)).toMatchObject(withoutError);
    expect(await fail(first)).toEqual([{ fail_message: 'retrying' }]);

    const last = (await receiveOne(pool, queue)).receipt_handle;
    await record(queue, last, 'Earlier');
    expect(await fail(last)).toEqual([{ fail_message: 'dead_lettered' }]);
    expect(await read('queue_messages', dead)).toMatchObject(withoutError);
  });

  it('lets a concurrent delete find the message', async () => {
    const { queue } = await createQueues(9);
    const handle = await deliver(queue, 'a', 3_600);
    const [recorder, deleter] = [await openParty(database), await openParty(database)];
    await recorder.begin();
    await record(queue, handle, 'failed', recorder.client);
    await Promise.all([
      deleteMessage(deleter.client, queue, handle),
      deleter.untilBlocked().then(recorder.commit),
    ]);
    expect(await read('queue_messages', queue)).toEqual([]);
    expect(await record(queue, handle, 'gone')).toBe(false);
  });

  it('groups dead letters by reason, also after a receive and a move to another database', async () => {
    const { queue, dead } = await createQueues(1);
    for (const error of ['No order 17', 'No order 4711\n  at handler', undefined]) {
      const handle = await deliver(queue, String(error));
      if (error) {
        await record(queue, handle, error);
      }
      await receive(pool, queue);
    }
    const receipt_handle = await deliver(queue, 'a', 3_600);
    await record(queue, receipt_handle, 'Earlier');
    await call(pool, 'dead_letter_message', { queue_name: queue, receipt_handle, reason: 'Bad' });

    const reasons = await read('dead_letter_reasons', dead);
    expect(reasons).toMatchObject([
      { dead_letter_source: queue, reason: 'Bad', message_count: '1' },
      { reason: 'No order #', message_count: '2', example_error: 'No order 17' },
      { reason: null, message_count: '1' },
    ]);
    for (const { reason, message_count } of reasons) {
      const filter = { source: queue, reason: reason ?? '(none)' };
      const [step] = await call(pool, 'search_messages', { queue_name: dead, filter });
      expect(step).toHaveProperty('messages.length', Number(message_count));
    }

    await receive(pool, dead, { visibility_timeout: 0 });
    const { rows } = await pool.query('select id from trunkline.queues where name = $1', [dead]);
    await moveQueue(pool, other.pool, rows[0].id, new Date(0));
    await transferAll(pool, other.pool, rows[0].id);
    expect(await read('dead_letter_reasons', dead, other.pool)).toEqual(reasons);
  });

  it('reads the reason of an earlier release from its attribute', async () => {
    const { queue, dead } = await createQueues(1);
    const receipt_handle = await deliver(queue, 'a', 3_600);
    await call(pool, 'dead_letter_message', { queue_name: queue, receipt_handle, reason: 'Old' });
    const reasons = await read('dead_letter_reasons', dead);
    await pool.query('update trunkline.messages set last_error = null, dead_lettered_at = null');
    expect(await read('dead_letter_reasons', dead)).toEqual(reasons);
  });
});

it.each([
  ['Order 100123 not found', 'Order # not found'],
  ['No user ABCDEFAB-cdef-4bcd-8fab-cdefabcdefab.', 'No user #.'],
  ['cus_Nf3eUf, ORD-17, user42 and a3f9', '#, ORD-#, # and #'],
  ['Cannot mail ada.l+x@example.com.', 'Cannot mail #.'],
  ['connect ECONNREFUSED 10.0.0.17:5432 after 2.5s', 'connect ECONNREFUSED #:# after #'],
  ['S3 returned HTTP 503 for 503', 'S3 returned HTTP 503 for #'],
  ['The endpoint responded with 503: no order 404', 'The endpoint responded with 503: no order #'],
  ['It responded with 17 rows', 'It responded with # rows'],
  ['Request failed with status code 404', 'Request failed with status code 404'],
  ['\n Größe 12\r\n  at file.js:1', 'Größe #'],
  ['ZodError: [\n  {\n    "minimum": 5\n  }\n]', 'ZodError: [ { "minimum": # } ]'],
  ['{\r\n  "error": "declined"\r\n}', '{ "error": "declined" }'],
  [' \n', null],
])('derives the reason of %j', async (error, reason) => {
  const { rows } = await pool.query('select trunkline._failure_reason($1) as reason', [error]);
  expect(rows).toEqual([{ reason }]);
});
