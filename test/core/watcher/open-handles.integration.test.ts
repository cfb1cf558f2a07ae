import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';

/** Jest's `--detectOpenHandles` tracks resources in the same way. */
const program = `
  import { createHook } from 'node:async_hooks';
  const open = new Map();
  createHook({
    init: (id, type) => type.startsWith('Trunkline') && open.set(id, type),
    destroy: (id) => open.delete(id),
  }).enable();
  await import('${new URL('../../../src/client/index.ts', import.meta.url)}');
  await new Promise(setImmediate);
  console.log(JSON.stringify([...open.values()]));`;

it('leaves no resource open that Jest would report', async () => {
  const words = ['--input-type=module', '--eval', program];
  const { stdout } = await promisify(execFile)(process.execPath, words);
  expect(JSON.parse(stdout)).toEqual([]);
});
