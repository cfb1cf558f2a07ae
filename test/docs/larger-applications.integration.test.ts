import { expect, inject, it } from 'vitest';
import { useDatabase } from '../support/database.ts';
import { useGuideFiles } from './guide-files.ts';

const database = useDatabase();
const guide = useGuideFiles(['guides/larger-applications.md'], 0);

const run = (file: string) =>
  guide.run(file, { DATABASE_URL: database.url, TEST_POSTGRES_URL: inject('administrationUrl') });

it('sends without handlers, runs the bound jobs, and clears the one that has failed', async () => {
  const countArchived = async () =>
    (await database.pool.query('select from trunkline.archived_messages')).rowCount;
  expect(await run('deploy.mts')).toEqual({ stdout: '', stderr: '' });
  expect(await run('upload.mts')).toEqual({ stdout: 'queued\n', stderr: '' });
  await database.pool.query(`${guide.files.get('send.sql')}`);
  const worker = run('work.mts');
  await expect.poll(countArchived, { timeout: 60_000 }).toBe(3);
  expect((await run('download.mts')).stdout).toMatch(/^\/downloads\/\S+\.zip\n$/);
  worker.child.kill('SIGTERM');
  const { stdout, stderr } = await worker;
  expect(stdout.trim().split('\n').sort()).toEqual([
    '[notify] notes.txt has no thumbnail',
    '[thumbnail] Resized cat.jpg',
    '[thumbnail] Resized dog.jpg',
  ]);
  expect(stderr).toMatch(/^thumbnail notes.txt true .*not an image/m);
  expect((await run('overview.mts')).stdout).toMatch(/dead_lettered: 1.*notes.txt .*not an image/s);
  expect(await countArchived()).toBe(5);
});

it('has a test that passes', async () => {
  expect((await run('handlers.test.mts')).stdout).toMatch(/ pass 1\n/);
});
