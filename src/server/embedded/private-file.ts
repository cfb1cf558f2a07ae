import { fsync } from 'node:fs';
import { open, rename, rm } from 'node:fs/promises';
import { promisify } from 'node:util';
import type { Account } from './run-program.ts';

/**
 * Replaces a file in one step. Only PostgreSQL's account may read it. That account may write to the directory too, so
 * no symbolic link is followed: it could have root change a file elsewhere.
 */
export async function writePrivateFile(
  path: string,
  content: string,
  options: { account: Account; mustSync: boolean },
): Promise<void> {
  const { account, mustSync } = options;
  const sibling = `${path}.tmp`;
  await rm(sibling, { force: true });
  const file = await open(sibling, 'wx', 0o600);
  try {
    if (account !== undefined) {
      await file.chown(account.uid, account.gid);
    }
    await file.writeFile(content);
    if (mustSync) {
      // Yarn's Plug'n'Play replaces file handles with ones that lack `sync`.
      await promisify(fsync)(file.fd);
    }
  } finally {
    await file.close();
  }
  await rename(sibling, path);
}
