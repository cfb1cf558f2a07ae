import { expect, it } from 'vitest';
import { jobHarness } from '../client/jobs/job-harness.ts';
import { commandsFor } from '../support/command.ts';
import { useDatabase } from '../support/database.ts';
import { createQueue } from '../support/sql-api-calls.ts';

const database = useDatabase();
const { run, runJson } = commandsFor(database);
const { trunkline, deploy, failNext } = jobHarness(database);

async function addSource(dead: string, errors: readonly string[]): Promise<string> {
  const RedrivePolicy = { deadLetterTargetArn: dead, maxReceiveCount: 1 };
  const queueName = await createQueue(database.pool, { RedrivePolicy });
  for (const error of errors) {
    await trunkline.sendMessage({ queueName, messageBody: 'a' });
    for (const { receiptHandle } of await trunkline.receiveMessages({ queueName })) {
      await trunkline.failMessage({ queueName, receiptHandle, error, retryInSeconds: 0 });
    }
  }
  return queueName;
}

/** Runs the first command that a text advises. */
async function follow(advice: string): Promise<string> {
  const [, command = ''] = /`trunkline (redrive .*?)`/.exec(advice) ?? [];
  return (await run([...command.split(' '), '--yes'])).output;
}

it('lists the sources of a redrive that has several, and asks nothing', async () => {
  const dead = await createQueue(database.pool);
  const mail = await addSource(dead, ['Down']);
  expect((await run(['redrive', dead, '--dry-run'])).errors).toBe('');
  const charge = await addSource(dead, ['Down', 'Down', 'Declined']);
  const listing = (count: number) =>
    expect.stringMatching(new RegExp(`${charge} \\(${count}\\), ${mail} \\(1\\).*--source`));

  expect(await run(['redrive', dead, '--dry-run'])).toMatchObject({ errors: listing(3) });
  const search = ['redrive', dead, '--reason', 'Down'];
  expect(await run(search)).toMatchObject({ errors: listing(2), exitCode: 1 });
  expect((await run([...search, '--source', mail, '--dry-run'])).errors).toBe('');
  expect(await run(['redrive', dead, '--no-wait'])).toEqual({
    output: 'The move has started.\n',
    errors: listing(3),
    exitCode: 0,
  });
});

it('says how to move the delayed messages that a move task leaves', async () => {
  const dead = await createQueue(database.pool);
  const source = await addSource(dead, ['Down']);
  const reminder = { messageBody: 'reminder', delaySeconds: 900 };
  await trunkline.sendMessageBatch({ queueName: dead, entries: [reminder, reminder] });
  const left = expect.stringContaining(`${dead} has 2.`);
  expect(await run(['redrive', dead, '--dry-run'])).toMatchObject({
    errors: expect.stringMatching(/ has 2\..*Add --to/),
  });

  let isRunning = true;
  const running = run(['redrive', dead, '--to', source]).finally(() => {
    isRunning = false;
  });
  await expect.poll(() => trunkline.runMaintenance().then(() => isRunning)).toBe(false);
  const result = await running;
  expect(result).toEqual({ output: 'Messages moved: 1.\n', errors: left, exitCode: 0 });
  expect(await follow(result.errors)).toBe('2 messages redriven.\n');
  expect(await runJson(['peek', source])).toHaveLength(3);
});

it("shows the status that push got as part of a dead letter's reason", async () => {
  const dead = await createQueue(database.pool);
  const reasons = [500, 404].map((status) => `The endpoint responded with ${status}.`);
  const source = await addSource(dead, reasons);
  expect(await runJson(['peek', dead, '--by-reason'])).toEqual(
    reasons.map((reason) => ({ source, reason, count: 1 })),
  );
});

it('is advised by doctor for one source', async () => {
  await addSource(await createQueue(database.pool), ['Down']);
  expect((await run(['doctor'])).output).toMatch(
    /have dead letters.*`trunkline redrive .*--source.*`--keep-ids`/,
  );
});

it('retries a job with --keep-ids, and gives it a new ID without', async () => {
  const job = await deploy({ attempts: 1 });
  const id = await job.send('a', { key: 'order-7' });
  const search = ['redrive', 'failed-jobs', '--source', job.name];
  await failNext(job, new Error('Declined'));
  expect(await run([...search, '--keep-ids'])).toMatchObject({ exitCode: 1 });
  expect((await run([...search, '--keep-ids', '--yes'])).output).toBe('1 message redriven.\n');
  expect(await job.status(id)).toMatchObject({
    phase: 'queued',
    receiveCount: 0,
    lastError: expect.stringContaining('Declined'),
    stackTrace: expect.stringContaining('redrive.integration.test.ts'),
  });
  expect(await runJson(['peek', job.name])).toMatchObject([{ messageKey: 'order-7' }]);

  await failNext(job);
  await run([...search, '--yes']);
  expect((await job.status(id)).phase).toBe('unknown');
});

it('moves everything with --keep-ids and no search, and asks nothing', async () => {
  const [dead, other] = [await createQueue(database.pool), await createQueue(database.pool)];
  const source = await addSource(dead, ['Down']);
  await trunkline.sendMessage({ queueName: dead, messageBody: 'reminder', delaySeconds: 900 });
  const [failed, reminder] = await runJson(['peek', dead]);
  const redrive = (...words: string[]) => run(['redrive', dead, '--keep-ids', ...words]);

  expect(await redrive('--dry-run')).toEqual({
    output: '2 messages match. To be skipped: 1 without a source queue.\n',
    errors: '',
    exitCode: 0,
  });
  expect(await redrive()).toMatchObject({
    output: '1 message redriven. Skipped: 1 without a source queue.\n',
    exitCode: 0,
  });
  expect(await runJson(['peek', source])).toMatchObject([{ messageId: failed.messageId }]);
  await redrive('--to', other);
  expect(await runJson(['peek', other])).toMatchObject([
    { messageId: reminder.messageId, visibleAt: reminder.visibleAt },
  ]);
});

it('refuses --keep-ids with the options of a move task, or for a whole ordinary queue', async () => {
  const [queueName, other] = [await createQueue(database.pool), await createQueue(database.pool)];
  await trunkline.sendMessage({ queueName, messageBody: 'kept' });
  for (const [words, reason] of [
    [['--rate', '5'], 'cannot be combined with --keep-ids'],
    [['--no-wait'], 'cannot be combined with --keep-ids'],
    [[], 'Dead Letter Queue'],
  ] as const) {
    expect(await run(['redrive', queueName, '--keep-ids', '--to', other, ...words])).toMatchObject({
      errors: expect.stringContaining(reason),
      exitCode: 1,
    });
  }
  expect(await runJson(['peek', queueName])).toHaveLength(1);
});
