import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { readQueues, run, useLayouts } from './layouts.ts';
import { temporaryDirectory } from './temporary-directory.ts';

const layouts = useLayouts();

it('opens a data directory of format 1 and keeps its password', async () => {
  const directory = await temporaryDirectory();
  await layouts.format1(directory);
  const { password } = new URL(await readFile(join(directory, 'connection-url'), 'utf8'));
  expect(await readQueues(directory)).toEqual(['kept']);
  expect(await readFile(join(directory, 'password'), 'utf8')).toBe(password);
});

it('opens a copy that has lost its owners and modes', async () => {
  const directory = await temporaryDirectory();
  await layouts.copied(directory);
  await run('chmod', ['-R', 'go+rX', join(directory, 'postgresql')]);
  expect(await readQueues(directory)).toEqual(['kept']);
});
