import { Client, Pool } from 'pg';
import { expect, it, onTestFinished, vi } from 'vitest';
import { maxActiveStatements as limit } from '../../../../src/client/database/connection-reuse.ts';
import { DatabaseSource, type Message, Trunkline } from '../../../../src/client/index.ts';
import { useDatabase } from '../../../support/database.ts';

const database = useDatabase();
const options = { signal: new AbortController().signal, onLocked() {} };
const count = 20;

/** Receives messages on a pool with idle connections. Time stands still, so no statement hangs by chance. */
async function receive(queueName: string, settings = '') {
  const pool = new Pool({ connectionString: database.url, options: settings });
  const trunkline = new Trunkline(pool);
  const FifoQueue = queueName.endsWith('.fifo');
  const type = FifoQueue ? { FifoQueue, ContentBasedDeduplication: true } : {};
  const deadLetterTargetArn = `arn:aws:sqs:us-east-1:000000000000:dead-${queueName}`;
  const RedrivePolicy = { deadLetterTargetArn, maxReceiveCount: 5 };
  await trunkline.createQueue({ queueName: `dead-${queueName}`, attributes: type });
  await trunkline.createQueue({ queueName, attributes: { ...type, RedrivePolicy } });
  const entries = Array.from({ length: count }, (_, index) => ({
    messageBody: `${index} "é" \\ $1`,
    messageGroupId: String(index),
  }));
  await trunkline.sendMessageBatch({ queueName, entries });
  const messages = await trunkline.receiveMessages({ queueName, maxNumberOfMessages: count });
  await Promise.all(Array.from({ length: 8 }, () => pool.query('select')));
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  const original = Client.prototype.query;
  // A busy machine must not cut a batch short.
  const query = vi.spyOn(Client.prototype, 'query').mockImplementation(function (
    this: Client,
    given,
    ...rest
  ) {
    const patient = JSON.parse(JSON.stringify(given).replace("'40 ms'", "'1 h'"));
    return Reflect.apply(original, this, [patient, ...rest]);
  });
  onTestFinished(async () => {
    query.mockRestore();
    vi.useRealTimers();
    await pool.end();
  });
  const busy: number[] = [];
  pool.on('acquire', () => busy.push(pool.totalCount - pool.idleCount));
  /** Pings take the first turns, so that every call has to wait. */
  async function settleAll<Result>(settle: (message: Message) => Promise<Result>, waitMs = 100) {
    const pings = Promise.allSettled(Array.from({ length: limit }, () => source.ping(options)));
    const results = Promise.all(messages.map(settle));
    vi.advanceTimersByTime(waitMs);
    await pings;
    return await results;
  }
  const source = new DatabaseSource(trunkline, queueName);
  return { trunkline, source, messages, tenth: messages[9] as Message, query, busy, settleAll };
}

function errorFor({ body }: Message): Error {
  return Object.assign(new Error(body), {
    stack: `Error: ${body}\n    at ${body} (/app/job.js:1:1)`,
  });
}

async function expectOwnErrors(queueName: string, length = count) {
  const { rows } = await database.pool.query(
    `select body, last_error, trunkline.message_stack_trace(queue_name, message_id) as trace
     from trunkline.queue_messages where queue_name = $1`,
    [queueName],
  );
  expect(rows).toHaveLength(length);
  for (const { body, last_error, trace } of rows) {
    expect(last_error).toContain(body);
    expect(trace).toContain(`at ${body}`);
  }
}

it.each([
  ['failing', ''],
  ['failing.fifo', ''],
  ['serializable', '-c default_transaction_isolation=serializable'],
])(
  'records waiting failures together, each with its own result (%s)',
  async (queueName, settings) => {
    const { source, messages, tenth, query, busy, settleAll } = await receive(queueName, settings);
    await source.delete([tenth], options);
    query.mockClear();
    const results = await settleAll((message) =>
      source.fail({ message, retryInSeconds: 600, failure: { error: errorFor(message) } }, options),
    );
    expect(results).toEqual(messages.map((message) => (message === tenth ? 'stale' : 'retrying')));
    expect(query).toHaveBeenCalledTimes(limit + 1);
    expect(Math.max(...busy)).toBe(limit);
    await expectOwnErrors(queueName, count - 1);
  },
);

it.each(['moving', 'moving.fifo'])('moves dead letters separately (%s)', async (queueName) => {
  const { source, query, settleAll } = await receive(queueName);
  await settleAll((message) =>
    source.deadLetter(message, message.body, { ...options, error: errorFor(message) }),
  );
  expect(query).toHaveBeenCalledTimes(limit + count);
  await expectOwnErrors(`dead-${queueName}`);
});

it.each([
  { waitMs: 99, statements: limit + count },
  { waitMs: 100, statements: limit + 2 },
])(
  'takes $statements statements for a mix that has waited $waitMs ms',
  async ({ waitMs, statements }) => {
    const { source, messages, query, settleAll } = await receive(`mixed-${waitMs}`);
    const results = await settleAll<unknown>(
      (message) =>
        messages.indexOf(message) % 2
          ? source.release([message], 0, options)
          : source.fail({ message, retryInSeconds: 600 }, options),
      waitMs,
    );
    expect(results).toEqual(messages.map((_, index) => (index % 2 ? 1 : 'retrying')));
    expect(query).toHaveBeenCalledTimes(statements);
  },
);

it('records the other failures of a batch if one is refused', async () => {
  const { source, messages, tenth, query, settleAll } = await receive('refused');
  const results = await settleAll((message) =>
    source
      .fail({ message, retryInSeconds: message === tenth ? -1 : 600 }, options)
      .catch(({ code }) => code),
  );
  expect(results).toEqual(
    messages.map((message) => (message === tenth ? 'InvalidParameterValue' : 'retrying')),
  );
  expect(query).toHaveBeenCalledTimes(limit + 1 + count);
});

it('releases the other messages of a batch if one is locked', async () => {
  const { source, messages, tenth, settleAll } = await receive('locked');
  const locker = await database.pool.connect();
  onTestFinished(() => locker.release(true));
  await locker.query('begin');
  await locker.query('select from trunkline.messages where message_id = $1 for update', [
    tenth.messageId,
  ]);
  const onLocked = vi.fn();
  const results = await settleAll((message) =>
    source.release([message], 0, { ...options, onLocked }),
  );
  expect(results).toEqual(messages.map((message) => (message === tenth ? undefined : 1)));
  expect(onLocked.mock.calls).toEqual([[tenth]]);
});

it('leaves a call out of the batch once it is aborted', async () => {
  const { source, messages, tenth, settleAll } = await receive('aborted');
  const call = new AbortController();
  const results = settleAll((message) => {
    const { signal } = message === tenth ? call : options;
    return source.release([message], 0, { ...options, signal }).catch(String);
  });
  call.abort('late');
  expect(await results).toEqual(messages.map((message) => (message === tenth ? 'late' : 1)));
});

it.each(['EPIPE', '57P01', undefined])(
  'does not repeat a batch that may have committed (%s)',
  async (code) => {
    const { source, query, settleAll } = await receive(`lost-${code}`);
    const lost = Object.assign(new Error('The connection was lost.'), { code });
    query.mockRejectedValue(lost);
    const results = await settleAll((message) =>
      source.release([message], 0, options).catch((error) => error),
    );
    expect(results).toEqual(Array(count).fill(lost));
    expect(query).toHaveBeenCalledTimes(limit + 1);
  },
);

it('commits slow calls separately, so that they do not keep each other locked', async () => {
  const { source, query, settleAll } = await receive('slow');
  query.mockRestore();
  await database.pool.query(`
    create function slow() returns trigger language plpgsql as 'begin perform pg_sleep(0.05); return new; end';
    create trigger slow before update on trunkline.messages for each row execute function slow()`);
  onTestFinished(async () => {
    await database.pool.query('drop function slow cascade');
  });
  const results = await settleAll((message) =>
    source.fail({ message, retryInSeconds: 600, failure: { error: 'Slow.' } }, options),
  );
  expect(results).toEqual(Array(count).fill('retrying'));
  const { rowCount } = await database.pool.query(
    "select distinct xmin::text from trunkline.messages where last_error = 'Slow.'",
  );
  expect(rowCount).toBe(count);
});
