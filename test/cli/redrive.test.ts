import { expect, it } from 'vitest';
import { Trunkline } from '../../src/client/index.ts';
import { commandsFor } from '../support/command.ts';
import { useDatabase } from '../support/database.ts';
import { createQueue } from '../support/sql-api-calls.ts';

const database = useDatabase();
const { run, runJson } = commandsFor(database);
const trunkline = new Trunkline(database.pool);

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
    /have dead letters.*`trunkline redrive .*--source/,
  );
});
