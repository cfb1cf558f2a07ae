import { beforeAll, expect, it } from 'vitest';
import { encryptionKey, policyOf, rootKey, TestKeys } from '../access/access-keys.ts';
import { age } from '../sql/reporting/age.ts';
import { sample } from '../sql/reporting/reports.ts';
import { hasBrowser, useBrowser } from '../support/browser.ts';
import { commandsFor } from '../support/command.ts';
import { useDatabase } from '../support/database.ts';
import { call, deleteMessage, receiveOne, send } from '../support/sql-api-calls.ts';
import { openConsole } from './console/console-port.ts';
import { consoleUrl, createQueue } from './console/pages.ts';

const database = useDatabase();
const { pool } = database;
const browser = useBrowser();
const { run, runJson, runText } = commandsFor(database);

async function failOne(queue: string): Promise<void> {
  await send(pool, queue, 'body');
  const { receipt_handle } = await receiveOne(pool, queue);
  await call(pool, 'fail_message', {
    queue_name: queue,
    receipt_handle,
    error: 'down',
    retry_in_seconds: 3_600,
  });
}

beforeAll(async () => {
  await createQueue(pool, 'dead');
  const RedrivePolicy = { deadLetterTargetArn: 'dead', maxReceiveCount: 1 };
  await createQueue(pool, 'broken', { RedrivePolicy });
  await createQueue(pool, 'healthy', { RedrivePolicy });
  await createQueue(pool, 'abandoned');
  // One failure is too old, one is in the history, and one has not been sampled.
  for (const minutes of [90, 30]) {
    await failOne('broken');
    await sample(pool, new Date(Date.now() - minutes * 60_000));
  }
  await failOne('broken');
  for (const queue of ['healthy', 'abandoned']) {
    await send(pool, queue, 'body');
    await deleteMessage(pool, queue, (await receiveOne(pool, queue)).receipt_handle);
  }
  await failOne('abandoned');
  await send(pool, 'abandoned', 'body');
  await age(pool, 'abandoned', '10 minutes');
  await age(pool, 'dead', '10 minutes');
});

it('shows outcomes and unattended queues on the command line', async () => {
  const text = await runText(['queues']);
  expect(text).toMatch(/^broken .* 0 +2 +3$/m);
  expect(text).toMatch(/^healthy .* 1 +0 +0$/m);
  expect(text.split('\n').filter((line) => line.includes(':'))).toEqual([
    expect.stringMatching(/^abandoned: no receive for 1\dm.* although messages are ready\.$/),
    'broken: 2 failed attempts, 2 dead-lettered and 0 deleted in the last hour.',
    'abandoned: 1 of the messages in flight is retrying.',
  ]);
  expect(await runJson(['queues', 'broken'])).toMatchObject([
    { deadLetters: 3, lastReceivedAt: expect.any(String), lastHour: { sent: 2, deadLettered: 2 } },
  ]);
});

it('names them in the findings of doctor', async () => {
  const { output } = await run(['doctor']);
  const text = output.replaceAll(/\s+/g, ' ');
  expect(text).toMatch(/Nobody receives from these queues: abandoned \([^)]+\)\./);
  expect(text).toMatch(/than they succeed: broken \([^)]+\)\./);
});

it.skipIf(!hasBrowser)('says in the console that nobody receives', async () => {
  const page = await browser.open(await consoleUrl(database));
  await page.getByRole('rowheader', { name: /abandoned.*unattended/ }).waitFor();
  expect(await page.getByText('unattended').count()).toBe(1);
  await page.getByRole('link', { name: 'abandoned', exact: true }).click();
  await page.getByText('Nobody receives from this queue.').waitFor();
});

it('only counts the queues that an access key may not view', async () => {
  const policy = policyOf({ Action: 'sqs:ListQueues' });
  const { accessKeyId, secretAccessKey } = await new TestKeys(database).issue(policy);
  const get = await openConsole(database, {
    access: { rootKey, encryptionKeys: [encryptionKey], isOpenWithoutKeys: false },
  });
  const headers = { authorization: `Basic ${btoa(`${accessKeyId}:${secretAccessKey}`)}` };
  const text = JSON.stringify((await get('health', { headers })).body);
  expect(text).toContain('Nobody receives from these queues: 1 that this access key may not view');
  expect(text).not.toMatch(/abandoned|broken \(/);
});
