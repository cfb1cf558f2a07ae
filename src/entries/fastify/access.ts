import type { FastifyBaseLogger, FastifyInstance } from 'fastify';
import type { Pool } from 'pg';
import {
  type AccessControl,
  KeyAccessControl,
  OpenAccessControl,
} from '../../access/access-control.ts';
import { AccessKeys } from '../../access/access-keys.ts';
import { SecretCipher } from '../../access/secret-cipher.ts';
import { describeUndecryptable, findUndecryptable } from '../../access/undecryptable-keys.ts';
import type { AccessSettings, EncryptionKeys } from '../../config/access-settings.ts';
import type { StoredSettings } from '../../config/config.ts';
import * as values from '../../config/setting-values.ts';
import { withResponseTimeout } from '../../postgres/statements/response-timeout.ts';
import { StatementRunner } from '../../postgres/statements/statement.ts';
import { typedDatabase } from '../../postgres/statements/typed-database.ts';
import { AccessKeyStore } from '../../postgres/stores/access-key-store.ts';
import type { AccessKeyOptions } from './access-key-options.ts';

interface KeySettings extends AccessSettings {
  encryptionKeys: EncryptionKeys;
}

/** False leaves access to the application. */
type PluginAccess = KeySettings | false;

/** @throws {ConfigError} also for a missing value, so that an unset variable never opens the API */
export function readAccessOptions(
  given: AccessKeyOptions | false | undefined,
  baseUrl: string | undefined,
): PluginAccess {
  if (given === undefined) {
    throw new TypeError(
      'The plugin serves every queue on the port of your application, so it needs the option accessKeys. Pass { encryptionKey } to require access keys, or false if the application protects the API itself. If you only use app.trunkline, pass isApiOff: true, which also turns off its maintenance.',
    );
  }
  if (given === false) {
    return given;
  }
  const { encryptionKey, previousEncryptionKey, rootKey } = { ...given };
  const current = parse('encryptionKey', encryptionKey, values.encryptionKey());
  values.checkOption('baseUrl', baseUrl, values.httpUrl());
  return {
    encryptionKeys: previousEncryptionKey
      ? [current, parse('previousEncryptionKey', previousEncryptionKey, values.encryptionKey())]
      : [current],
    rootKey: rootKey
      ? {
          accessKeyId: parse('rootKey.accessKeyId', rootKey.accessKeyId, values.accessKeyId()),
          secretAccessKey: parse(
            'rootKey.secretAccessKey',
            rootKey.secretAccessKey,
            values.secretAccessKey(),
          ),
        }
      : undefined,
    // The plugin cannot know who reaches the application.
    isOpenWithoutKeys: false,
  };
}

function parse<Value>(
  name: string,
  value: string | undefined,
  validator: { _parse(input: string): Value },
): Value {
  const text = String(value ?? '');
  values.checkOption(`accessKeys.${name}`, text, validator);
  return validator._parse(text);
}

/** @param scope where the API is mounted */
export async function openAccessControl(
  scope: FastifyInstance,
  pool: Pool,
  access: PluginAccess,
  settings: StoredSettings & { baseUrl: string | undefined },
): Promise<AccessControl> {
  if (access) {
    const store = new AccessKeyStore(new StatementRunner(pool), typedDatabase(pool));
    const cipher = new SecretCipher(access.encryptionKeys);
    const keys = new AccessKeys(store, cipher, (details, text) => scope.log.warn(details, text));
    return new KeyAccessControl({ ...settings, ...access, prefix: scope.prefix }, keys);
  }
  return new OpenAccessControl(settings.accountId);
}

/** Never rejects, and waits only briefly, because the API can start without this check. A late answer still warns. */
export async function warnOfWrongEncryptionKey(
  log: FastifyBaseLogger,
  pool: Pool,
  { encryptionKeys }: KeySettings,
): Promise<void> {
  const store = new AccessKeyStore(new StatementRunner(pool), typedDatabase(pool));
  const checked = store.list().then((keys) => {
    const ids = findUndecryptable(keys, new SecretCipher(encryptionKeys));
    if (ids.length > 0) {
      log.warn(
        describeUndecryptable(ids.join(', '), {
          current: 'accessKeys.encryptionKey',
          previous: 'accessKeys.previousEncryptionKey',
        }),
      );
    }
  });
  await withResponseTimeout(checked).catch(() => {});
}
