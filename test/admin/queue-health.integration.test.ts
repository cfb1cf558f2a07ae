import { beforeAll, beforeEach, expect, it, vi } from 'vitest';
import { healthMetrics } from '../../src/admin/metrics/health-metrics.ts';
import { QueueMetrics } from '../../src/admin/metrics/queue-metrics.ts';
import { StatementRunner } from '../../src/postgres/statements/statement.ts';
import {
  encryptionKey,
  type PolicyStatement,
  policyOf,
  rootKey,
  TestKeys,
} from '../access/access-keys.ts';
import { age } from '../sql/reporting/age.ts';
import { sample } from '../sql/reporting/reports.ts';
import { foldAllCountDeltas } from '../support/background-work.ts';
import { hasBrowser, useBrowser } from '../support/browser.ts';
import { commandsFor } from '../support/command.ts';
import { useDatabase } from '../support/database.ts';
import { call, deleteMessage, receive, receiveOne, send } from '../support/sql-api-calls.ts';
import { openConsole } from './console/console-port.ts';
import { consoleUrl, createQueue, expectNoBarriers } from './console/pages.ts';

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

async function recordMaintenance(): Promise<void> {
  await pool.query(`select trunkline._record_server_maintenance('0')`);
}

beforeAll(async () => {
  await createQueue(pool, 'dead');
  const RedrivePolicy = { deadLetterTargetArn: 'dead', maxReceiveCount: 1 };
  await createQueue(pool, 'broken', { RedrivePolicy });
  await createQueue(pool, 'healthy', { RedrivePolicy });
  await createQueue(pool, 'abandoned');
  await createQueue(pool, 'crashing.fifo', { FifoQueue: true, ContentBasedDeduplication: true });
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
  // Like an SQS consumer that crashes, this one reports nothing and lets each delivery time out.
  await send(pool, 'crashing.fifo', 'body', { message_group_id: 'tenant-7' });
  await pool.query(`
    update trunkline.messages set sent_at = now() - interval '19 minutes', visible_at = now() - interval '19 minutes'
    where group_id = 'tenant-7'`);
  for (let delivery = 0; delivery < 5; delivery += 1) {
    await receive(pool, 'crashing.fifo', { visibility_timeout: 0 });
  }
});

// A minute after its last receive, the crashing queue would also count as unattended.
beforeEach(async () => {
  await pool.query(
    `update trunkline.messages set received_at = now(), visible_at = now() where group_id = 'tenant-7'`,
  );
});

it('makes overdue maintenance a problem for doctor, because queues hold messages', async () => {
  expect((await run(['doctor'])).output).toMatch(/^problem +maintenance: It has never run/m);
  await recordMaintenance();
  expect((await run(['doctor'])).output).toMatch(/^ok +maintenance:/m);
});

it('shows outcomes and problems on the command line', async () => {
  await recordMaintenance();
  const text = await runText(['queues']);
  expect(text).toMatch(/^broken .* 0 +2 +3 +0 +-$/m);
  expect(text).toMatch(/^healthy .* 1 +0 +0 +0 +-$/m);
  expect(text).toMatch(/^crashing.fifo .* 0 +0 +- +4 +\d\dm.*$/m);
  expect(text.split('\n').filter((line) => line.includes(':'))).toEqual([
    expect.stringMatching(/^abandoned: unattended\. No consumer has received/),
    'crashing.fifo: failing. 4 of the last 4 deliveries timed out.',
    expect.stringMatching(/^crashing.fifo: stuck_group\. .*tenant-7/),
    expect.stringMatching(/^broken: dead_letters\. .*3 messages/),
    'abandoned: 1 of the messages in flight is retrying.',
  ]);
  expect(await runJson(['queues', 'broken'])).toMatchObject([
    {
      deadLetters: 3,
      lastReceivedAt: expect.any(String),
      lastHour: { sent: 2, deadLettered: 2 },
      problems: [{ problem: 'dead_letters', severity: 'notice' }],
    },
  ]);
});

it('names them in the findings of doctor', async () => {
  const { output, exitCode } = await run(['doctor']);
  expect(output).toMatch(
    /^problem +consumers: Nobody receives from these queues: abandoned \([^)]+\)\./m,
  );
  expect(output).toMatch(/^problem +consumers: .*than they succeed: crashing.fifo \([^)]+\)\./m);
  expect(output).toMatch(/^notice +messages: These queues have dead letters: broken \([^)]+\)\./m);
  expect(exitCode).toBe(1);
});

it('reports them as metrics, and reads problems and timings once for several scrapes', async () => {
  await foldAllCountDeltas(pool);
  await pool.query(`select trunkline.tag_queue('healthy', '{"trunkline:finish-within": "off"}')`);
  const statements = new StatementRunner(pool);
  const collectHealth = healthMetrics(statements, 10);
  const metrics = [
    ...(await collectHealth()),
    ...(await new QueueMetrics(statements, 10).collect()),
  ];
  const valuesOf = (name: string, queue: string) =>
    metrics
      .find((metric) => metric.name === `trunkline_queue_${name}`)
      ?.values.filter(({ labels }) => labels.queue === queue);
  expect(valuesOf('problem', 'crashing.fifo')).toMatchObject([
    { labels: { problem: 'failing', severity: 'problem' }, value: 1 },
    { labels: { problem: 'stuck_group' }, value: 1 },
  ]);
  expect(valuesOf('finish_within_info', 'healthy')).toMatchObject([
    { labels: { finish_within: 'off' }, value: 1 },
  ]);
  expect(valuesOf('finish_within_info', 'broken')).toEqual([]);
  expect(valuesOf('problem', 'healthy')).toEqual([]);
  expect(valuesOf('messages_timed_out_total', 'crashing.fifo')).toMatchObject([{ value: 4 }]);
  expect(valuesOf('oldest_message_age_seconds', 'crashing.fifo')?.[0]?.value).toBeGreaterThan(
    19 * 60,
  );
  expect(valuesOf('processing_seconds', 'healthy')?.map(({ labels }) => labels.percentile)).toEqual(
    ['50', '95', '99'],
  );
  expect(valuesOf('latency_seconds', 'healthy')).toHaveLength(3);
  expect(valuesOf('waiting_seconds', 'crashing.fifo')).toEqual([]);
  expect(valuesOf('latency_seconds', 'crashing.fifo')).toEqual([]);

  const statementsRun = vi.spyOn(statements, 'run');
  await collectHealth();
  expect(statementsRun).not.toHaveBeenCalled();
});

it.skipIf(!hasBrowser)(
  'puts them first in the console, each with a link to its cause',
  async () => {
    const url = await consoleUrl(database);
    const page = await browser.open(url);
    const attention = page.getByRole('region', { name: 'Needs attention' });
    await page.getByRole('rowheader', { name: /abandoned.*unattended/ }).waitFor();
    expect(await attention.locator('b').allTextContents()).toEqual([
      'abandoned:',
      'crashing.fifo:',
    ]);
    expect(await page.getByRole('row', { name: 'crashing' }).textContent()).toMatch(
      /failingstuck.*\d\d min.*100%/,
    );
    await expectNoBarriers(page);
    const failures = page.getByRole('region', { name: 'Most common failures' });
    await failures.getByRole('cell', { name: 'broken' }).waitFor();
    await failures.getByRole('link', { name: 'Show all in dead' }).click();
    await page.getByRole('heading', { name: 'Failure reasons in dead' }).waitFor();

    await pool.query(
      `select trunkline.tag_queue('abandoned', '{"trunkline:finish-within": "1m"}')`,
    );
    await page.goto(`${url}queues/abandoned`);
    await page.getByText('No consumer has received a message for').waitFor();
    await page.getByText('Processing p95').waitFor();
    await page.getByText('Latency p95').waitFor();
    await page.getByText('cover only finished messages').waitFor();
    await page.getByText('Finished within 1m: 50%').waitFor();
    await pool.query(`select trunkline.untag_queue('abandoned', '{trunkline:finish-within}')`);
  },
);

async function callAs(
  ...statements: PolicyStatement[]
): Promise<(path: string) => Promise<string>> {
  const { accessKeyId, secretAccessKey } = await new TestKeys(database).issue(
    policyOf(...statements),
  );
  const get = await openConsole(database, {
    access: { rootKey, encryptionKeys: [encryptionKey], isOpenWithoutKeys: false },
  });
  const headers = { authorization: `Basic ${btoa(`${accessKeyId}:${secretAccessKey}`)}` };
  return async (path) => JSON.stringify((await get(path, { headers })).body);
}

it('only counts the queues that an access key may not view', async () => {
  const get = await callAs({ Action: 'sqs:ListQueues' });
  const text = (await get('health')) + (await get('queues'));
  expect(text).toContain('Nobody receives from these queues: 1 that this access key may not view');
  expect(text).not.toMatch(/abandoned|broken \(|crashing/);
});

it('names no group or dead-letter queue to a key that may only view the queue', async () => {
  const get = await callAs(
    { Action: 'sqs:ListQueues' },
    { Action: 'sqs:GetQueueAttributes', Resource: 'arn:aws:sqs:*:*:crashing.fifo' },
    { Action: 'sqs:GetQueueAttributes', Resource: 'arn:aws:sqs:*:*:broken' },
  );
  for (const path of ['health', 'queues']) {
    const text = await get(path);
    expect(text).toContain('A message group is stuck');
    expect(text).not.toMatch(/tenant-7|queue dead has/);
  }
});
