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
