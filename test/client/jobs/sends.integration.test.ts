import { describe, expect, it } from 'vitest';
import { Trunkline } from '../../../src/client/index.ts';
import { useDatabase } from '../../support/database.ts';
import { openParty, openSession, openSessionAs } from '../../support/sessions.ts';
import { jobHarness, listed } from './job-harness.ts';

const database = useDatabase();
const { pool } = database;
const { trunkline, deploy, start, failNext } = jobHarness(database);
type AnyJob = Awaited<ReturnType<typeof deploy>>;
const key = 'booking 7';
const keep = { key, onConflict: 'keep' } as const;

const receiveAll = async ({ name: queueName }: AnyJob) =>
  (await trunkline.receiveMessages({ queueName, maxNumberOfMessages: 10 })).map(({ body }) =>
    JSON.parse(body),
  );

/** Receives a job, and lets its visibility timeout end. */
async function timeOut(queueName: AnyJob) {
  const { receiptHandle } = await start(queueName);
  await pool.query(
    `update trunkline.messages set visible_at = clock_timestamp()
    where queue_id = (select id from trunkline.queues where name = $1)`,
    [queueName.name],
  );
  return receiptHandle;
}

async function placements(job: AnyJob) {
  const found = [];
  for await (const { value, messageGroupId, messageAttributes } of job.list()) {
    found.push([value, messageGroupId, messageAttributes['Trunkline.Priority']?.stringValue]);
  }
  return found;
}

describe("onConflict: 'keep'", () => {
  it('leaves a waiting job with its value, priority and due time', async () => {
    const job = await deploy();
    const id = await job.send('first', { ...keep, delaySeconds: 600, priority: 1 });
    const { visibleAt } = await job.status(id);
    expect(await job.send('second', { ...keep, priority: 2, messageGroupId: 'a' })).toBe(id);
    expect(await placements(job)).toEqual([['first', undefined, '1']]);
    expect(await job.status(id)).toMatchObject({ visibleAt });
    expect(await job.cancel({ key })).toBe(true);
  });

  it('leaves a retry with its backoff and its attempts, so that it can fail for good', async () => {
    const job = await deploy({ attempts: 2 });
    const id = await job.send('first', keep);
    await failNext(job);
    const before = await job.status(id);
    expect(await job.send('second', keep)).toBe(id);
    expect(await job.status(id)).toEqual(before);
    await job.retry(id);
    await failNext(job);
    expect((await job.status(id)).phase).toBe('dead_lettered');
    expect(await job.send('third', keep)).not.toBe(id);
  });

  it('gives a running job a successor in its group', async () => {
    const job = await deploy();
    const id = await job.send('first', { key, messageGroupId: 'tenant', priority: 2 });
    const fail = await start(job);
    const successor = await job.send('second', keep);
    expect(await job.send('third', keep)).toBe(successor);
    await fail();
    expect((await job.status(id)).phase).toBe('canceled');
    expect(await placements(job)).toEqual([['second', 'tenant', '2']]);
  });

  it('starts a due retry only after the sender has committed', async () => {
    const job = await deploy();
    const id = await job.send('first', keep);
    await failNext(job, 'failed', 0);
    const sender = await openParty(database);
    await sender.begin();
    expect(await job.send('second', keep, sender.client)).toBe(id);
    expect(await receiveAll(job)).toEqual([]);
    await sender.commit();
    expect(await receiveAll(job)).toEqual(['first']);
  });

  it('keeps a retry from a receive whose snapshot is older than the send', async () => {
    const job = await deploy();
    await job.send('first', keep);
    await failNext(job, 'failed', 1);
    const receiver = await openParty(database);
    await receiver.begin('repeatable read');
    await receiver.client.query('select 1');
    await job.send('second', keep);
    const receive = () => trunkline.receiveMessages({ queueName: job }, receiver.client);
    await expect.poll(() => receive().catch(({ code }) => code)).toBe('40001');
  });

  it('keeps a due retry however often its key is sent during a pause', async () => {
    const job = await deploy();
    const id = await job.send('first', keep);
    await failNext(job, 'failed', 0);
    await job.pause();
    const ids = await job.sendEach(Array(110).fill({ value: 'second', ...keep }));
    expect(new Set(ids)).toEqual(new Set([id]));
  });

  it('keeps a job that has timed out, which its old attempt can no longer finish', async () => {
    const job = await deploy();
    const id = await job.send('first', keep);
    const receiptHandle = await timeOut(job);
    expect(await job.send('second', keep)).toBe(id);
    await trunkline.deleteMessage({ queueName: job, receiptHandle }).catch(() => {});
    expect(await receiveAll(job)).toEqual(['first']);
  });

  it.for(['has no attempt left', 'was canceled'])(
    'sends a new job if the one that has timed out %s',
    async (reason) => {
      const attempts = reason === 'was canceled' ? 5 : 1;
      const job = await deploy({ attempts, limits: { maxInFlightPerGroup: 1 } });
      await job.send('first', keep);
      if (reason === 'was canceled') {
        const { receiptHandle } = await start(job);
        await job.cancel({ key });
        const request = { queueName: job, receiptHandle, visibilityTimeout: 0 };
        await trunkline.changeMessageVisibility(request);
      } else {
        await timeOut(job);
      }
      await job.send('second', keep);
      expect(await receiveAll(job)).toEqual(['second']);
    },
  );

  it('keeps a due retry when eight requests send its key at once', async () => {
    const job = await deploy();
    const id = await job.send('first', keep);
    await failNext(job, 'failed', 0);
    const ids = await Promise.all(Array.from({ length: 8 }, () => job.send('second', keep)));
    expect(new Set(ids)).toEqual(new Set([id]));
    expect(await listed(job)).toEqual(['first retrying']);
  });

  it('frees the key for the workers when a sender never pauses', async () => {
    const job = await deploy();
    await job.send('first', keep);
    await failNext(job, 'failed', 0);
    const sender = await openParty(database);
    await expect
      .poll(
        async () => {
          await sender.begin();
          await job.send('second', keep, sender.client);
          const received = await receiveAll(job);
          await sender.commit();
          return received;
        },
        { interval: 1 },
      )
      .toEqual(['second']);
  });
});

describe('sendEach', () => {
  it('sends entries with their own options in order, in one statement', async () => {
    const job = await deploy();
    const [replaced, kept] = await job.sendEach([
      { value: 'old', key: 'replaced', priority: 1, messageGroupId: 'tenant' },
      { value: 'kept', key: 'kept', delaySeconds: 600 },
    ]);
    let statements = 0;
    const counting = new Trunkline({
      query: (text: string, values: unknown[]) => {
        statements += 1;
        return pool.query(text, values);
      },
    }).declareJob(job.name);
    const ids = await counting.sendEach([
      { value: 'z', key: 'z' },
      { value: 'plain' },
      { value: 'overwritten', key: 'a', priority: 2 },
      { value: 'a', key: 'a', priority: 0 },
      { value: 'new', key: 'replaced' },
      { value: 'ignored', key: 'kept', onConflict: 'keep' },
      { value: 'later', sendAt: new Date(Date.now() + 600_000) },
    ]);
    expect(statements).toBe(1);
    expect(ids.slice(3, 6)).toEqual([ids[2], replaced, kept]);
    expect(await placements(job)).toContainEqual(['new', 'tenant', '1']);
    expect(await receiveAll(job)).toEqual(['new', 'z', 'plain', 'a']);
  });

  it('sends nothing if an entry is invalid', async () => {
    const job = await deploy();
    for (const entry of [
      { key: 'x'.repeat(257) },
      { messageGroupId: 'a b' },
      { key: 'b', delaySeconds: -1 },
    ]) {
      await expect(job.sendEach([{ value: 1, key }, entry])).rejects.toMatchObject({
        code: 'InvalidParameterValue',
      });
    }
    expect(await listed(job)).toEqual([]);
  });

  it('does not deadlock with a transaction that sends the same keys in another order', async () => {
    const job = await deploy();
    const [holder, first, second] = await Promise.all([
      openParty(database),
      openParty(database),
      openParty(database),
    ]);
    await holder.begin();
    await job.send('held', { key: 'b' }, holder.client);
    const sends = [];
    for (const [sender, keys] of [
      [first, 'abc'],
      [second, 'cba'],
    ] as const) {
      const entries = [...keys].map((each) => ({ value: keys, key: each }));
      sends.push(job.sendEach(entries, sender.client));
      await sender.untilBlocked();
    }
    await holder.commit();
    await Promise.all(sends);
    expect(await listed(job)).toEqual(Array(3).fill('cba queued'));
  });

  it('sends FIFO jobs to their own groups', async () => {
    const job = await deploy({}, '.fifo');
    await job.sendEach(['a', 'b'].map((messageGroupId) => ({ value: 1, messageGroupId })));
    expect(await receiveAll(job)).toEqual([1, 1]);
    await expect(job.sendEach([{ value: 1, key }])).rejects.toThrow('standard queue');
  });

  it.for<[string, (job: AnyJob) => unknown]>([
    ['call sendBatch', (job) => job.sendEach([1] as never)],
    ['no option userId', (job) => job.sendEach([{ userId: 1 }] as never)],
    ['then the transaction', (job) => Reflect.apply(job.sendEach, job, [[], {}, pool])],
    ['Expected a transaction', (job) => job.sendEach([{}], { priority: 1 } as never)],
    ['needs a key', (job) => job.sendEach([{ onConflict: 'keep' }])],
    ["'keep' or 'replace'", (job) => job.send(1, { key, onConflict: 'ignore' as never })],
  ])('refuses a mistake with "%s"', async ([message, call]) => {
    await expect(call(trunkline.defineJob('absent', { handler() {} }))).rejects.toThrow(message);
  });
});

describe('statusOfKey', () => {
  it('follows the newest unfinished job', async () => {
    const job = await deploy({ attempts: 2 });
    const seen = async () => {
      const status = await job.statusOfKey(key);
      return status && [status.messageId, status.phase];
    };
    expect(await seen()).toBeUndefined();
    const first = await job.send('first', { key });
    expect(await seen()).toEqual([first, 'queued']);
    const fail = await start(job);
    expect(await seen()).toEqual([first, 'running']);
    const second = await job.send('second', { key });
    expect(await seen()).toEqual([second, 'queued']);
    await fail();
    await failNext(job, 'failed', 0);
    expect(await seen()).toEqual([second, 'retrying']);
    await failNext(job);
    expect(await seen()).toBeUndefined();
  });

  it('returns the ID that a send in the same transaction has returned', async () => {
    const job = await deploy();
    const messageId = await job.send('first', { key });
    // A send copies a job that has been due for half a second.
    await pool.query('select pg_sleep(0.5)');
    const session = await openSession(database);
    await session.query('begin');
    expect(await job.send('second', { key }, session)).toBe(messageId);
    expect(await job.statusOfKey(key, session)).toMatchObject({ messageId });
    await session.query('commit');
    expect(await job.statusOfKey(key)).toMatchObject({ messageId });
  });
});

describe('send_keyed_job', () => {
  it('gives a role that may only send the guarantees of a key', async () => {
    const job = await deploy({ limits: { maxInFlightPerGroup: 1 } });
    const role = `sender_${job.name.slice(0, 8)}`;
    await pool.query(`create role ${role}`);
    await pool.query(`select trunkline.grant_queues($1, $2, '{send}')`, [role, job.name]);
    const sender = await openSessionAs(database, role);
    const send = async (rest: string) =>
      (await sender.query(`select * from trunkline.send_keyed_job($1, 'a', ${rest})`, [job.name]))
        .rows[0];
    const priority = (level: number) =>
      `message_attributes => '{"Trunkline.Priority": {"DataType": "Number", "StringValue": "${level}"}}'`;

    const { message_id } = await send(`'1', ${priority(2)}`);
    expect(await send("'2'::json")).toEqual({ message_id, outcome: 'replaced' });
    expect(await placements(job)).toEqual([[2, 'a', '2']]);
    await failNext(job);
    expect(await send("'3'::jsonb, 'keep'")).toEqual({ message_id, outcome: 'kept' });
    expect(await send("'4', message_group_id => 'tenant'")).toMatchObject({ outcome: 'sent' });
    expect((await job.status(message_id)).phase).toBe('canceled');
    await send(`'5', ${priority(0)}`);
    expect(await placements(job)).toEqual([[5, 'tenant', '0']]);
    await pool.query(`drop owned by ${role}; drop role ${role}`);
  });
});
