import { randomUUID } from 'node:crypto';
import { beforeEach, expect, it } from 'vitest';
import { applyQueues } from '../../../src/admin/declared-queues/apply.ts';
import { readQueuesFile } from '../../../src/admin/declared-queues/queues-file.ts';
import { Trunkline } from '../../../src/client/index.ts';
import { useDatabase } from '../../support/database.ts';

const { pool } = useDatabase();
const trunkline = new Trunkline(pool);
let queueName: string;

beforeEach(() => {
  queueName = `q${randomUUID()}`;
});

/** Applies a file as a server's start does. Returns the queue's retention, followed by the notices. */
async function start(
  seconds: unknown,
  options: Partial<Parameters<typeof applyQueues>[2]> = {},
): Promise<unknown[]> {
  const attributes = seconds === undefined ? {} : { MessageRetentionPeriod: seconds };
  const { queues } = readQueuesFile({ queues: { [queueName]: { attributes } } });
  const notices: string[] = [];
  await applyQueues(pool, queues, {
    accountId: '000000000000',
    region: 'us-east-1',
    log: (notice) => notices.push(notice),
    ...options,
  });
  const { MessageRetentionPeriod } = await trunkline.getQueueAttributes({ queueName });
  return [Number(MessageRetentionPeriod), ...notices];
}

function setAsOperator(MessageRetentionPeriod: number): Promise<void> {
  return trunkline.setQueueAttributes({ queueName, attributes: { MessageRetentionPeriod } });
}

const stays = expect.stringContaining('MessageRetentionPeriod stays at 9000');
const overrides = expect.stringContaining('was set to 9000 outside the file');

it("keeps an operator's longer retention until the file's value changes", async () => {
  expect(await start(600)).toEqual([600]);
  await setAsOperator(9_000);
  expect(await start(600)).toEqual([9_000, stays]);
  expect(await start(undefined)).toEqual([9_000]);
  expect(await start(600)).toEqual([9_000, stays]);
  expect(await start(700)).toEqual([700, overrides]);
  expect(await start(60)).toEqual([60]);
});

it("restores the file's retention if that is longer, or if asked to", async () => {
  await start(600);
  await setAsOperator(60);
  expect(await start(600)).toEqual([600]);
  await setAsOperator(9_000);
  expect(await start(600, { overridesLimits: true })).toEqual([600, overrides]);
});

it('shortens the default once the file names a retention', async () => {
  expect(await start(undefined)).toEqual([315_360_000]);
  expect(await start(600)).toEqual([600]);
});

it('keeps the longer retention of a queue that no file is known to have declared', async () => {
  await trunkline.createQueue({ queueName, attributes: { MessageRetentionPeriod: 9_000 } });
  await expect(start(59)).rejects.toThrow('MessageRetentionPeriod');
  expect(await start(600)).toEqual([9_000, stays]);
  expect(await start(600)).toEqual([9_000, stays]);
  expect(await start(700)).toEqual([700, overrides]);
});

it('keeps a retention that was raised after another server applied the same change', async () => {
  await start(60);
  async function before(): Promise<void> {
    await pool.query(
      `update trunkline.queues set declared_limits = '{"fileRetentionSeconds": 600}' where name = $1`,
      [queueName],
    );
    await setAsOperator(9_000);
  }
  expect(await start(600, { before })).toEqual([9_000, stays]);
});
