import { Pool } from 'pg';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { budgets } from '../../../src/engine/byte-budget.ts';
import { Messages } from '../../../src/engine/messages/messages.ts';
import { keyOf } from '../../../src/engine/routing/places.ts';
import { StatementRunner } from '../../../src/postgres/statements/statement.ts';
import { exportMessages } from '../../../src/postgres/stores/export-messages.ts';
import type { Queue } from '../../../src/postgres/stores/queue-store.ts';
import { useDatabase } from '../../support/database.ts';
import { createBacklog, mebibyte, occupy } from '../../support/large-messages.ts';

const { pool, url } = useDatabase();
const upTo = (count: number) => Array.from({ length: count }, (_, number) => number);
const numbers = (messages: { body: string }[]) => messages.map(({ body }) => Number(body));

async function open(count: number, { isFifo = false, bytes = mebibyte } = {}) {
  const name = await createBacklog(pool, count, { isFifo, bytes });
  const { rows } = await pool.query(
    'select id, account_id as "accountId" from trunkline.queues where name = $1',
    [name],
  );
  const queue = { ...rows[0], name, isFifo, maximumMessageSizeBytes: mebibyte } as Queue;
  const statements = new StatementRunner(pool);
  const messages = new Messages(statements, {
    inFlightLimits: { standard: 120_000, fifo: 20_000 },
    onMessages: () => {},
  });
  // Vitest would take minutes to print the padding in a failure.
  const receive = (attemptId?: string, isWanted = () => true) =>
    messages
      .receive(queue, { limit: 10, visibilityTimeoutSeconds: 600, attemptId }, isWanted)
      .then((all) => all.map(({ body, receiveCount }) => ({ body: body.trim(), receiveCount })));
  return { queue, receive, run: vi.spyOn(statements, 'run') };
}

describe.each([false, true])('Large messages (FIFO: %s)', (isFifo) => {
  it('delivers ten in a statement, and the others later with their first attempt', async () => {
    const { receive, run } = await open(12, { isFifo });
    const received = await Promise.all([receive(), receive()]);
    expect(received.map(numbers)).toEqual([upTo(10), [10, 11]]);
    expect(received.flat().map(({ receiveCount }) => receiveCount)).toEqual(Array(12).fill(1));
    expect(run).toHaveBeenCalledTimes(2);
  });

  it('holds back only the queue whose responses are unread', async () => {
    const [unread, other] = [await open(2, { isFifo }), await open(2, { isFifo })];
    const release = occupy(budgets.responses, 100, keyOf(unread.queue));
    expect(await unread.receive(undefined, () => false)).toEqual([]);
    const waiting = unread.receive();
    expect(numbers(await other.receive())).toEqual([0]);
    release();
    expect(await waiting).toMatchObject([{ receiveCount: 1 }, { receiveCount: 1 }]);
  });

  it('delivers only small messages when the server is full', async () => {
    const [large, small] = [await open(1, { isFifo }), await open(10, { isFifo, bytes: 1_400 })];
    occupy(budgets.responses, 300);
    expect(await large.receive(undefined, () => false)).toEqual([]);
    expect(await small.receive()).toHaveLength(10);
  });

  it("charges a queue's limit only for what it delivers", async () => {
    const { queue, receive } = await open(14, { isFifo, bytes: mebibyte / 4 });
    await pool.query('select trunkline.set_queue_limits($1, max_in_flight => 7)', [queue.name]);
    const release = occupy(budgets.responses, 300);
    expect(await receive(undefined, () => false)).toEqual([]);
    release();
    occupy(budgets.responses, 50);
    expect(numbers(await receive())).toEqual(upTo(4));
    expect(numbers(await receive())).toEqual(isFifo ? [10, 11, 12] : [4, 5, 6]);
    expect(await receive()).toEqual([]);
  });
});

it('keeps priorities and the free slots of a group when it cuts a claim', async () => {
  const { queue, receive } = await open(4);
  await pool.query('select trunkline.set_queue_limits($1, max_in_flight_per_group => 3)', [
    queue.name,
  ]);
  await pool.query(
    `select trunkline.send($1, rpad('99', 900000), message_group_id => '0', message_attributes => $2::jsonb)`,
    [queue.name, { 'Trunkline.Priority': { DataType: 'Number', StringValue: '2' } }],
  );
  occupy(budgets.responses, 50);
  for (const expected of [[99], [0], [1], []]) {
    expect(numbers(await receive())).toEqual(expected);
  }
});

it('counts attributes at their full size, and delivers a message that exceeds the allowance', async () => {
  const { queue, receive } = await open(0);
  await pool.query(
    `select trunkline.send($1, '0', message_attributes => $2::jsonb) from generate_series(1, 2)`,
    [queue.name, { quotes: { DataType: 'String', StringValue: '"'.repeat(900_000) } }],
  );
  occupy(budgets.responses, 50);
  expect(await receive()).toHaveLength(1);
});

it('repeats a FIFO attempt whole, or throttles it', async () => {
  const { receive } = await open(3, { isFifo: true });
  expect(numbers(await receive('attempt'))).toEqual(upTo(3));
  occupy(budgets.responses, 50);
  const release = occupy(budgets.responses, 250);
  await expect(receive('attempt')).rejects.toMatchObject({ errorName: 'RequestThrottled' });
  release();
  expect(numbers(await receive('attempt'))).toEqual(upTo(3));
});

it('reserves nothing while a statement waits for a connection', async () => {
  const { receive } = await open(1);
  const clients = await Promise.all(upTo(pool.options.max).map(() => pool.connect()));
  const waiting = receive();
  await expect.poll(() => pool.waitingCount).toBe(1);
  const { isEmpty } = budgets.responses;
  for (const client of clients) {
    client.release();
  }
  expect(await waiting).toHaveLength(1);
  expect(isEmpty).toBe(true);
});

it('exports pages of 4 MiB', async () => {
  const { queue } = await open(6);
  const pages: number[][] = [];
  for await (const lines of exportMessages(pool, queue)) {
    pages.push(lines.map((line) => Number(JSON.parse(line).MessageBody)));
  }
  expect(pages).toEqual([upTo(4), [4, 5]]);
});

it('exports without temporary files when the planner chooses to sort', async () => {
  const { queue } = await open(1_500, { bytes: 1_000 });
  const sorting = new Pool({
    connectionString: url,
    options: '-c enable_indexscan=off -c work_mem=1MB -c temp_file_limit=0',
  });
  onTestFinished(() => sorting.end());
  const { value: lines } = await exportMessages(sorting, queue).next();
  expect(lines.map((line: string) => Number(JSON.parse(line).MessageBody))).toEqual(upTo(100));
});
