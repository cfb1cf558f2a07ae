import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import type { Client } from 'pg';
// @ts-expect-error: the package has no types. Its main module takes no path, and gives up if PGPASSWORD is empty.
import pgpass from 'pgpass/lib/helper.js';
import { emitWarning } from '../../core/standard-error.ts';

/** Looks up a client's password as libpq does. pg has deprecated its own lookup, and warns of it. */
export async function readPasswordFile(
  client: Client,
  path: string = pgpass.getFileName(),
): Promise<string | undefined> {
  const file = await stat(path).catch(() => undefined);
  if (!file?.isFile()) {
    return undefined;
  }
  if (process.platform !== 'win32' && (file.mode & 0o077) !== 0) {
    emitWarning(`The password file ${path} is ignored until its mode is 0600.`, 'TrunklineWarning');
    return undefined;
  }
  return await new Promise((resolve) => {
    pgpass.getPassword(client, createReadStream(path), resolve);
  });
}
