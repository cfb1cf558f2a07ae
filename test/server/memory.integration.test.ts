import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { expect, it } from 'vitest';
import { startServerProcess, useCompiledServer } from '../support/compiled-server.ts';
import { useDatabase } from '../support/database.ts';
import { createBacklog, mebibyte } from '../support/large-messages.ts';
import { call, type ReceivedMessage } from '../support/plain-requests.ts';

const database = useDatabase();
const compiled = useCompiledServer();
/** One character beyond Latin-1 doubles the size of a string in the heap. */
const body = `’${'x'.repeat(mebibyte - 3)}`;

/** The heaps are smaller than in production, so that less traffic would fill them. */
const withHeap = (mebibytes: number) => ({
  DATABASE_URL: database.url,
  NODE_OPTIONS: `--max-old-space-size=${mebibytes}`,
  TRUNKLINE_STATEMENT_TIMEOUT_SECONDS: '120',
});

/** Copying a stored body is much faster than checking and compressing each one. */
async function createLargeBacklog(count: number) {
  const name = await createBacklog(database.pool, count - 1, { bytes: 4 });
  await database.pool.query('select trunkline.send($1, $2)', [name, body]);
  await database.pool.query(`
    update trunkline.messages set body = (select body from trunkline.messages order by id desc limit 1)
    where octet_length(body) = 4`);
  return name;
}

it('delivers a backlog that is larger than the heap, each message with its first attempt', async () => {
  const QueueUrl = await createLargeBacklog(120);
  const { url } = await startServerProcess(compiled, withHeap(192));
  const input = { QueueUrl, MaxNumberOfMessages: 10, AttributeNames: ['All'] };
  const counts: unknown[] = [];
  const drain = async () => {
    for (;;) {
      const { output } = await call(url, 'ReceiveMessage', input);
      const messages = (output['Messages'] ?? []) as ReceivedMessage[];
      if (messages.length === 0) {
        return;
      }
      counts.push(...messages.map(({ Attributes }) => Attributes?.ApproximateReceiveCount));
    }
  };
  await Promise.all(Array.from({ length: 20 }, drain));
  expect(counts).toEqual(Array(120).fill('1'));
});

it('throttles large sends while the database stalls, and stores only the others', async () => {
  const QueueUrl = await createBacklog(database.pool, 0);
  const { url } = await startServerProcess(compiled, withHeap(256));
  const locker = await database.pool.connect();
  await locker.query('begin; lock trunkline.queues');
  const outcomes: string[] = [];
  const sends = Promise.all(
    Array.from({ length: 140 }, () =>
      call(url, 'SendMessage', { QueueUrl, MessageBody: body }).then(
        ({ output }) => outcomes.push(String(output['__type'] ?? 'sent')),
        (error) => outcomes.push(String(error)),
      ),
    ),
  );
  try {
    await expect.poll(() => outcomes.length, { timeout: 60_000 }).toBeGreaterThanOrEqual(140 - 64);
  } finally {
    locker.release(true);
  }
  await sends;
  expect(
    outcomes.filter((outcome) => !/^sent|RequestThrottled|ServiceUnavailable/.test(outcome)),
  ).toEqual([]);
  expect(outcomes).toContainEqual(expect.stringContaining('RequestThrottled'));
  const stored = await database.pool.query(
    'select from trunkline.queue_messages where queue_name = $1',
    [QueueUrl],
  );
  expect(stored.rowCount).toBe(outcomes.filter((outcome) => outcome === 'sent').length);
});

it.each([
  ['export', []],
  ['peek', ['--count=1000', '--json']],
  ['peek', ['--count=1000', '--search=x']],
])('runs %s %j on a backlog that is larger than the heap', async (command, options) => {
  const name = await createLargeBacklog(100);
  const child = spawn(process.execPath, [compiled.command, command, name, ...options], {
    env: withHeap(192),
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  const closed = once(child, 'close');
  let count = 0;
  for await (const line of createInterface(child.stdout)) {
    count += Number(line.includes('’x'));
  }
  expect(await closed).toEqual([0, null]);
  expect(count).toBe(100);
});
