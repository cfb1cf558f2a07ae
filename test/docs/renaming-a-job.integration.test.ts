import { readFile } from 'node:fs/promises';
import type { Pool } from 'pg';
import { expect, it, onTestFinished, vi } from 'vitest';
import type { Job } from '../../src/client/index.ts';
import { applyQueues } from '../../src/entries/migrate/index.ts';
import { jobHarness, listed } from '../client/jobs/job-harness.ts';
import { commandsFor } from '../support/command.ts';
import { useDatabase } from '../support/database.ts';
import { useGuideFiles } from './guide-files.ts';

interface Recipe {
  reminder: Job<unknown>;
  pickup: Job<unknown>;
  cancelPickup(key: string): Promise<void>;
  moveSchedules(): Promise<void>;
}

const database = useDatabase();
const { trunkline, start } = jobHarness(database);
const guide = useGuideFiles(['guides/job-recipes.md'], 0);

async function runCommands(): Promise<void> {
  const page = await readFile(new URL('../../docs/guides/job-recipes.md', import.meta.url), 'utf8');
  for (const [, command = ''] of page.matchAll(/^trunkline (redrive .*)$/gm)) {
    await commandsFor(database).runText(command.split(' '));
  }
}

it('leaves nothing under the old name, and keeps keys and due times', async () => {
  vi.stubEnv('DATABASE_URL', database.url);
  const { pool }: { pool: Pool } = await import(guide.pathOf('declarations.mts'));
  const recipe: Recipe = await import(guide.pathOf('renamed.mts'));
  vi.unstubAllEnvs();
  onTestFinished(() => pool.end());
  const { reminder, pickup } = recipe;
  await applyQueues(database.url, { jobs: [reminder, pickup] });

  await reminder.send('failed', { key: 'failed' });
  const { receiptHandle } = await start(reminder);
  await trunkline.deadLetterMessage({ queueName: reminder, receiptHandle, reason: 'Down' });
  for (const key of ['kept', 'canceled before', 'canceled after']) {
    await reminder.send(key, { key, delaySeconds: 3 * 86_400 });
  }
  const { visibleAt, messageId } = (await reminder.statusOfKey('kept')) ?? {};
  const schedule = { cron: '0 8 1 * *', timeZone: 'Europe/Oslo' };
  await reminder.schedule('ada', { ...schedule, value: { customer: 1 } });
  await reminder.schedule('bob', { ...schedule, value: { customer: 2 } });

  await recipe.cancelPickup('canceled before');
  await recipe.moveSchedules();
  await runCommands();
  await recipe.cancelPickup('canceled after');

  expect((await listed(pickup)).sort()).toEqual(['failed queued', 'kept queued']);
  expect(await pickup.statusOfKey('kept')).toMatchObject({ visibleAt, messageId });
  expect(await trunkline.listSchedules()).toMatchObject([
    { ...schedule, scheduleName: 'job:pickup:ada', messageBody: '{"customer":1}' },
    { ...schedule, scheduleName: 'job:pickup:bob', messageBody: '{"customer":2}' },
  ]);
  expect(await reminder.counts()).toMatchObject({ queued: 0, dead_lettered: 0 });
  const log = vi.fn();
  await applyQueues(database.url, { jobs: [pickup] }, { log });
  expect(log).not.toHaveBeenCalled();
});
