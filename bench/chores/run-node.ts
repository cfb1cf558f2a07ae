import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { repository } from '../harness/paths.ts';

/** Runs Node.js to its end with the given DATABASE_URL, and returns what it printed. */
export async function runNode(
  words: readonly string[],
  url: string,
  options: { cwd?: string; signal?: AbortSignal } = {},
): Promise<string> {
  const { stdout } = await promisify(execFile)(process.execPath, words, {
    cwd: repository,
    env: { PATH: process.env['PATH'], DATABASE_URL: url },
    maxBuffer: Infinity,
    timeout: 300_000,
    ...options,
  }).catch((error: Error & { stderr?: string }) => {
    throw new Error(error.stderr || error.message);
  });
  return stdout;
}
