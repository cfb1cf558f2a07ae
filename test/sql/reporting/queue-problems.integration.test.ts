import { describe, expect, it } from 'vitest';
import { Consumer, DatabaseSource, Trunkline } from '../../../src/client/index.ts';
import { exclusively } from '../../../src/testing/exclusively.ts';
import { advanceTime } from '../../../src/testing/time.ts';
import { jobHarness } from '../../client/jobs/job-harness.ts';
import { expireMessages } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { until } from '../../support/server-events.ts';
import { call, createQueue, deleteMessage, receive, send } from '../../support/sql-api-calls.ts';
import { pass } from './passing-time.ts';

const database = useDatabase();
const { pool } = database;

async function rowsOf(queue: string, on = pool) {
  const { rows } = await on.query(
    `select problem, severity, detail, round(extract(epoch from now() - since) / 60)::integer as minutes
    from trunkline.queue_problems where queue_name = $1 order by problem`,
    [queue],
  );
  return rows;
}

const problemsOf = async (queue: string, on = pool) =>
  (await rowsOf(queue, on)).map((row) => row.problem);

async function fill(queue: string, count: number, group?: string) {
  await pool.query(
    'select trunkline.send_message($1, n::text, message_group_id => $3) from generate_series(1, $2) as n',
    [queue, count, group],
  );
}

async function handle(queue: string, count: number, { fails = false, retryIn = 0 } = {}) {
  const ending = fails
    ? `fail_message($1, receipt_handle, 'down', retry_in_seconds => ${retryIn})`
    : 'delete_message($1, receipt_handle)';
  await pool.query(`select trunkline.${ending} from trunkline.receive_message($1, $2::integer)`, [
    queue,
    count,
  ]);
}

describe('A queue is failing', () => {
  it('within three minutes of a crash after much success, until the consumer works again', async () => {
    const queue = await createQueue(pool);
    for (let minute = 0; minute < 5; minute += 1) {
      await fill(queue, 100);
      await handle(queue, 10, { fails: true });
      await handle(queue, 100);
      await pass(pool, 60);
      expect(await rowsOf(queue)).toEqual([]);
    }
    await fill(queue, 2);
    const seen = [];
    for (let half = 1; half <= 12; half += 1) {
      await receive(pool, queue, { max_number_of_messages: 2 });
      await pass(pool, 30);
      seen.push((await problemsOf(queue)).join());
    }
    expect(seen.slice(4)).toEqual(Array(8).fill('failing'));
    const [row] = await rowsOf(queue);
    expect(row).toMatchObject({
      severity: 'problem',
      detail: expect.stringMatching(/timed out\.$/),
    });
    expect(row.minutes).toBeOneOf([5, 6, 7]);

    await handle(queue, 2);
    await pass(pool, 60);
    await pass(pool, 240);
    expect(await rowsOf(queue)).toEqual([]);
  });

  it('also while its timed-out messages wait behind a backlog, but not while it works them off', async () => {
    const queue = await createQueue(pool);
    await fill(queue, 30);
    for (let minute = 0; minute < 3; minute += 1) {
      await receive(pool, queue, { max_number_of_messages: 10 });
      await pass(pool, 60);
    }
    expect(await problemsOf(queue)).toContain('failing');
    await pass(pool, 300);
    await handle(queue, 20);
    await receive(pool, queue, { max_number_of_messages: 5 });
    expect(await problemsOf(queue)).toEqual(['behind']);
  });

  it('also between retries that are far apart', async () => {
    const queue = await createQueue(pool);
    await fill(queue, 3);
    await handle(queue, 3, { fails: true, retryIn: 1_200 });
    await pass(pool, 60);
    await pass(pool, 900);
    expect(await rowsOf(queue)).toMatchObject([{ detail: '3 of the last 3 deliveries failed.' }]);
  });

  it('not because of a deploy that interrupts its deliveries once', async () => {
    const queue = await createQueue(pool);
    await fill(queue, 10);
    await receive(pool, queue, { max_number_of_messages: 10 });
    await pass(pool, 31);
    await handle(queue, 10);
    expect(await rowsOf(queue)).toEqual([]);
  });

  it.each([
    { backlog: 0, elsewhere: 0 },
    { backlog: 2, elsewhere: 0 },
    { backlog: 40, elsewhere: 0 },
    { backlog: 0, elsewhere: 30 },
  ])('from the second crash of long jobs on, with %o', async ({ backlog, elsewhere }) => {
    const { name: queue } = await jobHarness(database).deploy();
    await fill(queue, 5 + backlog + elsewhere);
    const isFailing = async () => (await problemsOf(queue)).includes('failing');
    const take = async (count: number, seconds: number) =>
      count > 0
        ? await receive(pool, queue, { max_number_of_messages: count, visibility_timeout: seconds })
        : [];
    await take(elsewhere, 3_600);
    await take(5, 20);
    for (let crashes = 1; crashes <= 4; crashes += 1) {
      // The new worker starts while the deliveries of the dead one are still hidden.
      const { length } = await take(5, 221);
      await (crashes !== 2 && expect(isFailing()).resolves.toBe(crashes > 2));
      await pass(pool, 21);
      await take(5 - length, 200);
      for (let minute = 0; minute < 3; minute += 1) {
        expect(await isFailing()).toBe(crashes > 1);
        await pass(pool, 60);
      }
    }
  });

  it('in a crash loop of jobs whose backlog grows fast', async () => {
    const { name: queue } = await jobHarness(database).deploy();
    await fill(queue, 10);
    for (let crashes = 0; crashes < 2; crashes += 1) {
      await receive(pool, queue, { max_number_of_messages: 5, visibility_timeout: 119 });
      await pass(pool, 60);
      await fill(queue, 5_000);
      await pass(pool, 60);
    }
    expect(await problemsOf(queue)).toContain('failing');
    await pool.query('select trunkline.delete_queue($1)', [queue]);
  });

  it("after the first timeouts, unless it is a job's and has kept its messages", async () => {
    const job = await jobHarness(database).deploy({ attempts: 1 });
    for (const queue of [await createQueue(pool), job.name]) {
      await fill(queue, 5);
      await receive(pool, queue, { max_number_of_messages: 5 });
      await pass(pool, 31);
      await fill(queue, 5);
      expect(await receive(pool, queue, { max_number_of_messages: 10 })).not.toEqual([]);
      expect(await problemsOf(queue)).toContain('failing');
    }
  });

  it('while a Consumer throws, and then has dead letters until they are purged', async () => {
    const dead = await createQueue(pool);
    const queue = await createQueue(pool, {
      RedrivePolicy: { deadLetterTargetArn: dead, maxReceiveCount: 1 },
    });
    await fill(queue, 4);
    const consumer = new Consumer({
      source: new DatabaseSource(new Trunkline(pool), queue),
      handler: () => Promise.reject(new Error('down')),
    });
    consumer.on('error', () => {});
    consumer.on('failed', () => {});
    consumer.start();
    await until(async () => (await rowsOf(queue)).some((row) => row.detail.includes('has 4')));
    await consumer.stop();
    await pass(pool, 60);
    expect(await problemsOf(queue)).toEqual(['dead_letters', 'failing']);
    await pass(pool, 540);
    expect(await rowsOf(queue)).toMatchObject([
      { problem: 'dead_letters', severity: 'notice', minutes: 10 },
    ]);
    expect(await rowsOf(dead)).toEqual([]);
    await call(pool, 'purge_queue', { queue_name: dead });
    expect(await rowsOf(queue)).toEqual([]);
  });

  it('while its consumer dead-letters every message', async () => {
    const RedrivePolicy = { deadLetterTargetArn: await createQueue(pool), maxReceiveCount: 5 };
    const queue = await createQueue(pool, { RedrivePolicy });
    await fill(queue, 3);
    await pool.query(
      `select trunkline.dead_letter_message($1, receipt_handle, 'invalid') from trunkline.receive_message($1, 3)`,
      [queue],
    );
    expect(await problemsOf(queue)).toEqual(['dead_letters', 'failing']);
    await pass(pool, 60);
    expect(await problemsOf(queue)).toEqual(['dead_letters', 'failing']);
  });
});

it('names the one reason why messages have waited long, until they are gone', async () => {
  const queue = await createQueue(pool, { VisibilityTimeout: 3_600 });
  await fill(queue, 20, 'acme');
  await pass(pool, 50);
  expect(await rowsOf(queue)).toEqual([]);
  await pass(pool, 550);
  expect(await rowsOf(queue)).toMatchObject([{ problem: 'unattended', minutes: 10 }]);
  await handle(queue, 1);
  expect(await rowsOf(queue)).toMatchObject([
    { problem: 'behind', severity: 'problem', minutes: 10 },
  ]);

  const limited = (detail: string) => [
    { problem: 'limited', severity: 'notice', detail: expect.stringContaining(detail) },
  ];
  await call(pool, 'set_queue_limits', { queue_name: queue, max_in_flight_per_group: 1 });
  const [held] = await receive(pool, queue);
  expect(await rowsOf(queue)).toMatchObject(limited('"acme"'));
  // The slot is free for a moment between two messages.
  await deleteMessage(pool, queue, held?.receipt_handle ?? null);
  expect(await rowsOf(queue)).toMatchObject(limited('"acme"'));
  await call(pool, 'set_queue_limits', { queue_name: queue, max_in_flight: 1 });
  await receive(pool, queue);
  expect(await rowsOf(queue)).toMatchObject(limited('max_in_flight of 1'));

  await call(pool, 'pause_queue', { queue_name: queue });
  expect(await rowsOf(queue)).toMatchObject([
    { problem: 'paused', severity: 'notice', minutes: 0 },
  ]);
  await call(pool, 'purge_queue', { queue_name: queue });
  expect(await rowsOf(queue)).toEqual([]);
});

it('blames a rate limit by the deliveries of a minute, and not by those of the moment', async () => {
  const [fast, slow] = [await createQueue(pool), await createQueue(pool)];
  await fill(fast, 60);
  await fill(slow, 60);
  await pass(pool, 600);
  await handle(fast, 55);
  await pass(pool, 60);
  await handle(fast, 1);
  for (const queue of [fast, slow]) {
    await call(pool, 'set_queue_limits', { queue_name: queue, max_per_second: 1 });
  }
  await handle(slow, 1);
  expect([await problemsOf(fast), await problemsOf(slow)]).toEqual([['limited'], ['behind']]);
});

it('blames a stuck group, and not the consumers, for the messages behind it', async () => {
  const queue = await createQueue(pool, { FifoQueue: true, ContentBasedDeduplication: true });
  await fill(queue, 2, 'acme');
  await handle(queue, 1, { fails: true, retryIn: 900 });
  await pass(pool, 600);
  expect(await rowsOf(queue)).toMatchObject([
    { problem: 'stuck_group', minutes: 10, detail: expect.stringContaining('"acme"') },
  ]);
  await pass(pool, 300);
  await handle(queue, 2);
  expect(await rowsOf(queue)).toEqual([]);
});

it('does not call a group stuck while its failed message is retried promptly', async () => {
  const queue = await createQueue(pool, { FifoQueue: true, ContentBasedDeduplication: true });
  await fill(queue, 2, 'acme');
  await handle(queue, 1, { fails: true, retryIn: 1 });
  await pass(pool, 2);
  expect(await problemsOf(queue)).toEqual([]);
  await receive(pool, queue, { visibility_timeout: 60 });
  await pass(pool, 50);
  expect(await problemsOf(queue)).toEqual([]);
  await pass(pool, 20);
  await receive(pool, queue);
  expect(await problemsOf(queue)).toEqual(['stuck_group']);
});

it('warns before messages expire, and for a while afterwards', async () => {
  const queue = await createQueue(pool, { MessageRetentionPeriod: 3_600 });
  await send(pool, queue, 'a');
  await pass(pool, 3_200);
  expect(await problemsOf(queue)).toEqual(['unattended']);
  await pass(pool, 100);
  expect(await rowsOf(queue)).toMatchObject([
    { detail: 'The oldest message expires in 4 minutes.' },
    {},
  ]);
  await pass(pool, 400);
  await expireMessages(pool, 100);
  const expired = [{ problem: 'expiring', detail: '1 message expired in the last few minutes.' }];
  expect(await rowsOf(queue)).toMatchObject(expired);
  await pass(pool, 60);
  expect(await rowsOf(queue)).toMatchObject(expired);
  await pass(pool, 300);
  expect(await rowsOf(queue)).toEqual([]);
});

it('says that maintenance is overdue for the queues that hold messages', async () => {
  const [queue, empty] = [await createQueue(pool), await createQueue(pool)];
  await send(pool, queue, 'a', { delay_seconds: 900 });
  await pass(pool, 1);
  await exclusively(pool, 'trunkline', (client) => advanceTime(client, 600, 0));
  expect(await rowsOf(queue)).toMatchObject([{ problem: 'maintenance_overdue', minutes: 10 }]);
  expect(await rowsOf(empty)).toEqual([]);
  await pool.query('call trunkline.run_maintenance()');
  expect(await rowsOf(queue)).toEqual([]);
});

describe('The tag trunkline:finish-within', () => {
  const allow = (queueName: string, value: string) =>
    new Trunkline(pool).tagQueue({ queueName, tags: { 'trunkline:finish-within': value } });
  const verdictOf = async (queue: string) =>
    (await rowsOf(queue)).map((row) => `${row.problem} ${row.severity}`).join(', ');

  it('takes only a duration or off', async () => {
    const queue = await createQueue(pool);
    for (const value of ['', '90', '0s', '-1m', '1.5h', '1h30m', '15 m', '2w', 'OFF', '9999999d']) {
      await expect(allow(queue, value)).rejects.toThrow('a duration such as 90s');
    }
  });

  it('replaces the two minutes after which a cause is a problem', async () => {
    const queue = await createQueue(pool);
    await fill(queue, 1);
    await pass(pool, 70);
    expect(await verdictOf(queue)).toBe('unattended notice');
    await pass(pool, 60);
    expect(await verdictOf(queue)).toBe('unattended problem');
    for (const value of ['15m', '1h', '999999d', 'off']) {
      await allow(queue, value);
      expect(await verdictOf(queue)).toBe('unattended notice');
    }
    await allow(queue, '90s');
    expect(await verdictOf(queue)).toBe('unattended problem');
    await call(pool, 'pause_queue', { queue_name: queue });
    expect(await verdictOf(queue)).toBe('paused problem');
  });

  it('makes a problem of a message that is held or retried, which is otherwise a notice', async () => {
    const [held, retried] = [await createQueue(pool), await createQueue(pool)];
    await fill(held, 1);
    await fill(retried, 1);
    await receive(pool, held, { visibility_timeout: 3_600 });
    await handle(retried, 1, { fails: true, retryIn: 3_600 });
    await pass(pool, 840);
    expect(await verdictOf(held)).toBe('');
    await pass(pool, 120);
    for (const [state, queue] of Object.entries({ held, retried })) {
      const detail = expect.stringMatching(
        `due for 16 minutes.* ${state} .*trunkline:finish-within`,
      );
      expect(await rowsOf(queue)).toMatchObject([
        { problem: 'behind', severity: 'notice', detail },
      ]);
      await allow(queue, '10m');
      expect(await rowsOf(queue)).toMatchObject([
        { problem: 'behind', severity: 'problem', detail },
      ]);
      await allow(queue, 'off');
      expect(await verdictOf(queue)).toBe('');
    }
  });

  it('excuses no loss of messages, and is the only deadline of a dead-letter queue', async () => {
    const dead = await createQueue(pool);
    const RedrivePolicy = { deadLetterTargetArn: dead, maxReceiveCount: 2 };
    const queue = await createQueue(pool, { RedrivePolicy, MessageRetentionPeriod: 4_000 });
    await allow(queue, 'off');
    await fill(queue, 3);
    await handle(queue, 3, { fails: true });
    expect(await verdictOf(queue)).toBe('failing notice');
    await handle(queue, 3, { fails: true });
    expect(await verdictOf(queue)).toContain('failing problem');
    await fill(queue, 1);
    await pass(pool, 3_700);
    expect(await verdictOf(queue)).toContain('expiring problem');
    expect(await verdictOf(dead)).toBe('');
    await allow(dead, '1h');
    expect(await verdictOf(dead)).toBe('behind problem');
  });

  it.each([{}, { FifoQueue: true, ContentBasedDeduplication: true }])(
    'counts from the end of a delay, also across retries, in a queue with %o',
    async (attributes) => {
      const queue = await createQueue(pool, { ...attributes, DelaySeconds: 900 });
      await allow(queue, '5m');
      await fill(queue, 1, 'acme');
      await pass(pool, 908);
      expect(await verdictOf(queue)).toBe('');
      await handle(queue, 1, { fails: true });
      await receive(pool, queue, { visibility_timeout: 3_600 });
      await pass(pool, 360);
      expect(await rowsOf(queue)).toMatchObject([{ severity: 'problem', minutes: 6 }]);
    },
  );

  it.each([{}, { FifoQueue: true, ContentBasedDeduplication: true }])(
    'keeps counting when a deploy releases a delayed message, in a queue with %o',
    async (attributes) => {
      const queue = await createQueue(pool, { ...attributes, DelaySeconds: 900 });
      await allow(queue, '5m');
      await fill(queue, 1, 'acme');
      await pass(pool, 960);
      for (let deploy = 0; deploy < 2; deploy += 1) {
        const [message] = await receive(pool, queue, { visibility_timeout: 3_600 });
        await pass(pool, 180);
        await pool.query('select trunkline.release_message($1, $2)', [
          queue,
          message?.receipt_handle,
        ]);
      }
      await receive(pool, queue, { visibility_timeout: 3_600 });
      expect(await rowsOf(queue)).toMatchObject([{ severity: 'problem', minutes: 7 }]);
    },
  );

  it('applies to a keyed message that is replaced while it waits', async () => {
    const queueName = await createQueue(pool);
    await allow(queueName, '5m');
    const request = {
      queueName,
      messageKey: 'k',
      messageBody: 'a',
      onConflict: 'replace',
    } as const;
    await new Trunkline(pool).sendKeyedMessage(request);
    await pass(pool, 360);
    await new Trunkline(pool).sendKeyedMessage(request);
    expect(await verdictOf(queueName)).toBe('unattended problem');
  });

  it('applies to a message that was sent after a reminder, but was due before it', async () => {
    const queue = await createQueue(pool, { VisibilityTimeout: 3_600 });
    await allow(queue, '5m');
    await send(pool, queue, 'reminder', { delay_seconds: 600 });
    await fill(queue, 1);
    await receive(pool, queue);
    await pass(pool, 601);
    expect(await rowsOf(queue)).toMatchObject([{ problem: 'behind', minutes: 10 }]);
  });
});

it('lists problems before notices in the library, for the role trunkline_report', async () => {
  const trunkline = new Trunkline(pool);
  await trunkline.createQueue({ queueName: 'listed-a', tags: { 'trunkline:finish-within': '1d' } });
  await trunkline.createQueue({ queueName: 'listed-b' });
  await fill('listed-a', 1);
  await fill('listed-b', 1);
  await pass(pool, 180);
  const problems = await trunkline.transaction(async (transaction, executor) => {
    await executor.query('set local role trunkline_report', []);
    return await trunkline.listProblems({ queueNamePrefix: 'listed-' }, transaction);
  });
  expect(problems).toMatchObject([
    { queueName: 'listed-b', problem: 'unattended', severity: 'problem', since: expect.any(Date) },
    { queueName: 'listed-a', severity: 'notice', detail: expect.stringContaining('3 minutes') },
  ]);
});
