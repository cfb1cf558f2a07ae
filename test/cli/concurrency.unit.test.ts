import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { forEachConcurrently } from '../../src/cli/copy/concurrency.ts';

it('starts nothing after a failure, and rejects only when running calls have finished', async () => {
  const events: string[] = [];
  const run = forEachConcurrently(2, ['slow', 'failing', 'waiting'], async (item) => {
    events.push(`start ${item}`);
    if (item === 'failing') {
      throw new Error('Failed.');
    }
    await setImmediate();
    events.push(`finish ${item}`);
  });
  await expect(run).rejects.toThrow('Failed.');
  expect(events).toEqual(['start slow', 'start failing', 'finish slow']);
});
