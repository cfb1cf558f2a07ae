import { describe, expect, it } from 'vitest';
import { RetryLaterError } from '../../../src/client/index.ts';
import { pass } from '../../sql/reporting/passing-time.ts';
import { commandsFor } from '../../support/command.ts';
import { useDatabase } from '../../support/database.ts';
import { until } from '../../support/server-events.ts';
import { openSession } from '../../support/sessions.ts';
import { jobHarness } from '../jobs/job-harness.ts';

const database = useDatabase();
const { trunkline, deploy, work } = jobHarness(database);
const { run, runJson } = commandsFor(database);

/** Returns the paused groups with their remaining minutes. */
async function pausesOf({ name }: { name: string }): Promise<Record<string, number | null>> {
  const { rows } = await database.pool.query(
    `select message_group_id, round(date_part('epoch', paused_until - now()) / 60) as minutes
    from trunkline.paused_groups where queue_name = $1`,
    [name],
  );
  return Object.fromEntries(rows.map((row) => [row.message_group_id, row.minutes]));
}

describe('The library', () => {
  it('pauses and resumes the groups of a queue or job, also in a transaction', async () => {
    const job = await deploy();
    await trunkline.pauseGroup({ queueName: job.name, messageGroupId: 'a', seconds: 599.5 });
    await job.pauseGroup('b');
    await job.pauseGroup('c', { seconds: 120 });
    const session = await openSession(database);
    await session.query('begin');
    await job.pauseGroup('d', {}, session);
    expect(await job.resumeGroup('b', session)).toBe(true);
    await session.query('rollback');
    expect(await pausesOf(job)).toEqual({ a: 10, b: null, c: 2 });
    expect(await trunkline.resumeGroup({ queueName: job, messageGroupId: 'b' })).toBe(true);
    expect(await job.resumeGroup('b')).toBe(false);
  });

  it('refuses arguments that could pause a group for longer than was meant', async () => {
    const job = await deploy();
    await expect(job.pauseGroup('a', 60 as never)).rejects.toThrow('{ seconds }');
    await expect(job.pauseGroup('a', { minutes: 1 } as never)).rejects.toThrow('no option minutes');
    await expect(job.pauseGroup('a', { seconds: Number.NaN })).rejects.toThrow(RangeError);
    const misspelled = { queueName: job, messageGroupId: 'a', delaySeconds: 5 };
    await expect(trunkline.pauseGroup(misspelled)).rejects.toThrow('no option delaySeconds');
    await expect(job.pauseGroup('a b')).rejects.toMatchObject({ code: 'InvalidParameterValue' });
    expect(await pausesOf(job)).toEqual({});
  });

  it('pauses a group no longer than it can postpone the message', async () => {
    const job = await deploy({
      handler() {
        throw new RetryLaterError({ delaySeconds: 7 * 86_400, wholeGroup: true });
      },
    });
    await job.send('refused', { messageGroupId: 'a' });
    work([job]);
    await expect.poll(async () => (await pausesOf(job)).a).toBeCloseTo(12 * 60, -1);
  });

  it.each(['', '.fifo'])(
    'pauses the whole group for a RetryLaterError in queue%s',
    async (suffix) => {
      const seen: unknown[] = [];
      const job = await deploy(
        {
          handler({ value }) {
            seen.push(value);
            if (value !== 'done') {
              throw new RetryLaterError(600, { wholeGroup: value !== 'alone' });
            }
          },
        },
        suffix,
      );
      const send = (value: string, messageGroupId: string) =>
        job.send(value, { messageGroupId, ...(suffix && { messageDeduplicationId: value }) });
      await send('refused', 'a');
      await send('alone', 'b');
      work([job]);
      await until(async () => seen.length === 2 && 'a' in (await pausesOf(job)));
      await send('held', 'a');
      await send('done', 'c');
      await until(() => seen.includes('done'));
      expect(seen).not.toContain('held');
      expect(await pausesOf(job)).toEqual({ a: 10 });
    },
  );

  it.each(['', '.fifo'])(
    'reports a group that a handler has paused as late, until an operator pauses it, in queue%s',
    async (suffix) => {
      const handler = () => Promise.reject(new RetryLaterError(3_600, { wholeGroup: true }));
      const job = await deploy({ finishWithin: '15m', handler }, suffix);
      const read = async (text: string) => (await database.pool.query(text, [job.name])).rows;
      const problems = () =>
        read(`select problem, detail from trunkline.queue_problems
          where queue_name = $1 and severity = 'problem' and problem <> 'maintenance_overdue'`);
      await job.send('refused', { messageGroupId: 'a' });
      const worker = work([job], { maintenance: false });
      await until(async () => 'a' in (await pausesOf(job)));
      await worker.stop();
      await job.send('held', { messageGroupId: 'a' });
      expect(await problems()).toEqual([]);

      await pass(database.pool, 1_000);
      expect(await problems()).toEqual([
        {
          problem: 'behind',
          detail: expect.stringMatching(
            /16 minutes, and a handler has paused its group.*allows 15m/,
          ),
        },
      ]);
      expect(
        await read('select paused_by from trunkline.paused_groups where queue_name = $1'),
      ).toEqual([{ paused_by: expect.stringMatching(/. \(RetryLaterError\)$/) }]);
      await job.pauseGroup('a', { seconds: 600 });
      expect(await problems()).toEqual([]);
    },
  );

  it('postpones only a message that has no group', async () => {
    const job = await deploy({
      handler() {
        throw new RetryLaterError(600, { wholeGroup: true });
      },
    });
    const events: unknown[] = [];
    await job.send('alone');
    work([job])
      .consumers.get(job.name)
      ?.on('error', (error) => events.push(error))
      .on('released', () => events.push('released'));
    await until(() => events.includes('released'));
    expect([events, await pausesOf(job)]).toEqual([['released'], {}]);
  });
});

describe('The command line', () => {
  it('pauses and resumes a group, and records that', async () => {
    const job = await deploy();
    expect((await run(['pause', job.name, '--group', '007'])).output).toContain(
      'until it is resumed',
    );
    expect(await runJson(['pause', job.name, '--group', 'b', '--for', '2m'])).toMatchObject({
      pausedUntil: expect.any(String),
    });
    expect(await pausesOf(job)).toEqual({ '007': null, b: 2 });
    expect(await runJson(['resume', job.name, '--group', '007'])).toMatchObject({
      isChanged: true,
    });
    expect((await run(['resume', job.name])).output).toMatch(/is not paused.*--group.*: b\./);
    expect(await pausesOf(job)).toEqual({ b: 2 });
    expect((await run(['events', job.name])).output).toMatch(/pause_group.*group b, seconds: 120/);
  });

  it.each([
    [['--for', '1h'], '--for needs --group'],
    [['--group', 'a', '--for', '60'], 'with a unit'],
    [['--group', 'a', '--group', 'b'], '--group can be given only once'],
    [['--group', ''], 'group'],
    [['--group', 'a b'], 'MessageGroupId'],
  ])('pauses nothing with %j', async (words, error) => {
    const job = await deploy();
    const { errors, exitCode } = await run(['pause', job.name, ...words]);
    expect(errors.toLowerCase()).toContain(error.toLowerCase());
    expect(exitCode).not.toBe(0);
    expect(await pausesOf(job)).toEqual({});
    expect(await trunkline.resumeQueue({ queueName: job })).toBe(false);
  });
});
