import { execFile } from 'node:child_process';
import { resolve } from 'node:path';
import { promisify } from 'node:util';

/** Builds the package once for all tests. */
export default async function setup(): Promise<void> {
  if (process.env['TEST_SKIP_BUILD'] === 'true') {
    return;
  }
  await promisify(execFile)(process.execPath, ['build.mjs'], {
    cwd: resolve(import.meta.dirname, '../..'),
  });
}
