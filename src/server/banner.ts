import type { Config } from '../config/config.ts';
import { describePlace } from '../postgres/statements/database-fault.ts';
import { StatementRunner } from '../postgres/statements/statement.ts';
import { AccessKeyStore } from '../postgres/stores/access-key-store.ts';
import { withPool } from '../postgres/stores/resolve-config.ts';
import { connectionFile } from './embedded/connection-file.ts';

/** Whether the server accepts any credentials. */
export async function isOpenToAll({ access }: Config, databaseUrl: string): Promise<boolean> {
  if (!access.isOpenWithoutKeys || access.rootKey !== undefined) {
    return false;
  }
  return await withPool(databaseUrl, async (pool) => {
    const statements = new StatementRunner(pool);
    return !(await new AccessKeyStore(statements, statements.typed).hasAny());
  });
}

/** Returns what a server says to the person who started it: where it listens, and a first command to try. */
export function startupBanner({ baseUrl, region }: Config, url: string, isOpen: boolean): string {
  const [id, secret] = isOpen ? ['any', 'any'] : ['<access key id>', '<secret>'];
  return [
    `Trunkline listens on ${url}.`,
    isOpen
      ? 'Anyone who can reach it can use it until you create an access key (`trunkline keys create <user>`). Try:'
      : 'It accepts requests that are signed with an access key (`trunkline keys create <user>`). Try:',
    `  AWS_ACCESS_KEY_ID=${id} AWS_SECRET_ACCESS_KEY=${secret} aws --endpoint-url ${baseUrl ?? url} --region ${region} sqs create-queue --queue-name first`,
  ].join('\n');
}

/**
 * Says where the database is. It names the file with the password instead of printing it, since terminals get recorded.
 *
 * @param dataDirectory that of the embedded database, if the server uses one
 */
export function describeDatabase(databaseUrl: string, dataDirectory: string | undefined): string {
  const place = `The database is at ${describePlace(databaseUrl)}.`;
  if (dataDirectory === undefined) {
    return place;
  }
  const file = connectionFile(dataDirectory);
  const word = /^[\w./-]+$/.test(file) ? file : `'${file.replaceAll("'", `'\\''`)}'`;
  return `${place} For psql and the library:\n  export DATABASE_URL="$(cat ${word})"`;
}
