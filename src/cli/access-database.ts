import { SecretCipher } from '../access/secret-cipher.ts';
import type { Config } from '../config/config.ts';
import { StatementRunner } from '../postgres/statements/statement.ts';
import { typedDatabase } from '../postgres/statements/typed-database.ts';
import { AccessKeyStore } from '../postgres/stores/access-key-store.ts';
import { withCommandDatabase } from './command-database.ts';
import { CommandError } from './command-error.ts';

/** What commands about access work with. */
export interface AccessDatabase {
  config: Config;
  keys: AccessKeyStore;
  /** @throws {CommandError} when the environment has no encryption key */
  cipher(): SecretCipher;
}

/** Does work on the access keys that the server uses. */
export async function withAccessDatabase<Result>(
  work: (database: AccessDatabase) => Promise<Result>,
): Promise<Result> {
  return await withCommandDatabase(async ({ config, pool }) => {
    const statements = new StatementRunner(pool);
    return await work({
      config,
      keys: new AccessKeyStore(statements, typedDatabase(pool)),
      cipher: () => openCipher(config),
    });
  });
}

function openCipher({ access }: Config): SecretCipher {
  if (access.encryptionKeys === undefined) {
    throw new CommandError(
      'Secrets are stored encrypted, and TRUNKLINE_ENCRYPTION_KEY is not set. Make a key with `openssl rand -base64 32`, and set it here and for every server.',
    );
  }
  return new SecretCipher(access.encryptionKeys);
}
