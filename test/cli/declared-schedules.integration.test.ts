import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { commandsFor } from '../support/command.ts';
import { useDatabase } from '../support/database.ts';

const { runText } = commandsFor(useDatabase());

it('warns that the next deploy undoes an edit of a declared schedule, and of no other', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'schedules-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const file = join(folder, 'queues.json');
  const schedules = { declared: { queueName: 'reports', cron: '0 9 * * *', messageBody: 'a' } };
  await writeFile(file, JSON.stringify({ queues: { reports: {} }, schedules }));
  await runText(['apply', file]);
  const create = (name: string): Promise<string> =>
    runText(['schedules', 'create', name, 'b', '--queue', 'reports', '--cron', '0 9 * * *']);
  const update = (name: string): Promise<string> =>
    runText(['schedules', 'update', name, '--cron', '0 10 * * *']);

  expect(await update('declared')).toContain('the next deploy will undo');
  expect(await create('declared')).toContain('the next deploy will undo');
  expect(await create('manual')).not.toContain('deploy');
  expect(await update('manual')).not.toContain('deploy');
  expect(await runText(['schedules', 'pause', 'declared'])).not.toContain('deploy');
  expect(await runText(['schedules', 'delete', 'declared'])).toContain('the next deploy will undo');
  expect(await runText(['schedules', 'delete', 'manual'])).not.toContain('deploy');
});
