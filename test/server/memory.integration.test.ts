import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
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

it('peeks at a backlog that is larger than the heap, in order', async () => {
  const name = await createLargeBacklog(100);
  const child = spawn(
    process.execPath,
    [compiled.command, 'peek', name, '--count=1000', '--json'],
    {
      env: withHeap(192),
      stdio: ['ignore', 'pipe', 'ignore'],
    },
  );
  const closed = once(child, 'close');
  const lines: string[] = [];
  for await (const line of createInterface(child.stdout)) {
    lines.push(line.includes(body) ? '"body": "whole",' : line);
  }
  expect(await closed).toEqual([0, null]);
  const messages: { id: string }[] = JSON.parse(lines.join(''));
  const firstId = Number(messages[0]?.id);
  expect(messages).toMatchObject(
    Array.from({ length: 100 }, (_, index) => ({ id: String(firstId + index), body: 'whole' })),
  );
});

it('says how many large messages left the queue during a peek', async () => {
  const name = await createLargeBacklog(30);
  const child = spawn(process.execPath, [compiled.command, 'peek', name, '--count=30', '--json'], {
    env: withHeap(192),
  });
  // The command waits for its reader before it has read all of the messages.
  await once(child.stdout, 'readable');
  await database.pool.query('select trunkline.purge_queue($1)', [name]);
  const [output, remarks] = await Promise.all([text(child.stdout), text(child.stderr)]);
  expect(remarks).toContain(`Skipped ${30 - JSON.parse(output).length} of the messages`);
});
