import { expect, it } from 'vitest';
import { Trunkline } from '../../src/client/index.ts';
import { exclusively } from '../../src/testing/exclusively.ts';
import { advanceTime } from '../../src/testing/time.ts';
import { pass } from '../sql/reporting/passing-time.ts';
import { commandsFor } from '../support/command.ts';
import { useDatabase } from '../support/database.ts';

const database = useDatabase();
const { pool } = database;
const trunkline = new Trunkline(pool);
const { run } = commandsFor(database);

it('reports an empty queue whose schedule nobody sends, unless that is paused', async () => {
  const [queueName, scheduleName] = ['reports', 'every-minute'];
  await trunkline.createQueue({ queueName });
  await pass(pool, 1);
  await exclusively(pool, 'trunkline', (client) => advanceTime(client, 600, 0));
  await trunkline.createSchedule({ scheduleName, queueName, cron: '* * * * *', messageBody: 'a' });
  await pool.query(`update trunkline.schedules set attempt_at = now() - interval '9 minutes'`);
  expect(await trunkline.listProblems()).toMatchObject([
    { queueName, problem: 'maintenance_overdue', severity: 'problem' },
  ]);
  expect((await run(['doctor'])).output).toMatch(
    /^problem +maintenance: .*schedules send nothing/m,
  );
  await trunkline.pauseSchedule({ scheduleName });
  expect(await trunkline.listProblems()).toEqual([]);
});

it('separates the problems from the notices of the same cause', async () => {
  for (const [queueName, value] of Object.entries({ nightly: '24h', urgent: '90s' })) {
    await trunkline.createQueue({ queueName, tags: { 'trunkline:finish-within': value } });
    await trunkline.sendMessage({ queueName, messageBody: 'a' });
  }
  await pass(pool, 100);
  const { output } = await run(['doctor']);
  expect(output).toMatch(/^problem +consumers: .*queues: urgent \([^)]+\)\./m);
  expect(output).toMatch(/^notice +consumers: .*queues: nightly \([^)]+\)\./m);
});

it('names the in-flight quota instead of advising more consumers', async () => {
  await pool.query(`
    update trunkline.settings set in_flight_limit_standard = 2, in_flight_limit_fifo = 3;
    select trunkline.create_queue('full'),
      trunkline.create_queue('full.fifo', '{"FifoQueue": true, "ContentBasedDeduplication": true}');
    select trunkline.send(name, id::text, message_group_id => id::text)
    from unnest('{full,full.fifo}'::text[]) as name, generate_series(1, 5) as id;
    select from unnest('{full,full.fifo}'::text[]) as name, trunkline.receive_message(name, 10, 3600)`);
  await pass(pool, 400);
  const problems = async () =>
    (
      await pool.query(
        `select problem, severity, substring(detail from 'quota of (.*)') as quota
      from trunkline.queue_problems where queue_name like 'full%' order by queue_name`,
      )
    ).rows;
  expect(await problems()).toEqual(
    [
      '2 messages, which is set by TRUNKLINE_IN_FLIGHT_LIMIT_STANDARD.',
      '3 messages, which is set by TRUNKLINE_IN_FLIGHT_LIMIT_FIFO.',
    ].map((quota) => ({ problem: 'unattended', severity: 'problem', quota })),
  );
  const { output } = await run(['doctor']);
  expect(output).toMatch(
    /^problem +consumers: .*quota: full .*full.fifo .*will not help.*raise TRUNKLINE_IN_FLIGHT/m,
  );
  expect(output).not.toMatch(/Nobody receives from these queues.*full/);

  await pool.query(`
    update trunkline.settings set in_flight_limit_standard = 3, in_flight_limit_fifo = 4;
    select from trunkline.receive_message('full', 10, 3600)`);
  expect(await problems()).toMatchObject([
    { problem: 'behind', quota: expect.stringContaining('3 messages') },
    { problem: 'unattended', quota: null },
  ]);

  // The quota does not hold back a job's queue, so it explains nothing there.
  await pool.query(
    `update trunkline.queues set declared_limits = '{"archiveRetentionSeconds": 3600}' where name = 'full'`,
  );
  expect(await problems()).toMatchObject([{ problem: 'behind', quota: null }, { quota: null }]);
});
