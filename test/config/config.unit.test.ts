import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { requireKeysForNetwork } from '../../src/config/access-settings.ts';
import { readConfig } from '../../src/config/config.ts';

const encryptionKey = Buffer.alloc(32, 7).toString('base64');
const rootKey = {
  TRUNKLINE_ROOT_ACCESS_KEY_ID: 'ROOTKEYOFTHETESTS',
  TRUNKLINE_ROOT_SECRET_ACCESS_KEY: 'secret-of-the-root-key',
};

function requireKeys(environment: NodeJS.ProcessEnv): void {
  const { host, access } = readConfig(environment);
  requireKeysForNetwork(host, access);
}

it.each([
  { HOST: '127.0.0.1' },
  { HOST: 'localhost' },
  { HOST: '::1' },
  { HOST: '0.0.0.0', ...rootKey },
  { HOST: '0.0.0.0', TRUNKLINE_ENCRYPTION_KEY: encryptionKey },
  { HOST: '0.0.0.0', TRUNKLINE_ALLOW_ANONYMOUS: 'true' },
])('lets a server listen with %j', (environment) => {
  requireKeys(environment);
});

it.each(['0.0.0.0', '::', 'example.com', '127.0.0.1.example.com'])(
  'keeps a server without any key from listening on %s',
  (HOST) => {
    expect(() => requireKeys({ HOST })).toThrow(/there is no key that could sign requests/);
  },
);

it.each([
  [{ TRUNKLINE_ROOT_ACCESS_KEY_ID: 'ROOTKEYOFTHETESTS' }, /go together/],
  [{ ...rootKey, TRUNKLINE_ROOT_SECRET_ACCESS_KEY: 'short' }, /16 to 128 characters/],
  [{ TRUNKLINE_ENCRYPTION_KEY: 'short' }, /32 bytes in base64/],
  [{ TRUNKLINE_PREVIOUS_ENCRYPTION_KEY: encryptionKey }, /Set the new key, too/],
  [{ TRUNKLINE_TRUSTED_PROXIES: '10.0.0.0/99' }, /IP addresses or ranges/],
  [{ TRUNKLINE_REQUEST_LOG: '10%' }, /a number from 0 to 1/],
  [{ TRUNKLINE_ENCRYPTION_KEY_FILE: '/missing/key' }, /the file cannot be read/],
  [{ DATABASE_URL: 'x', DATABASE_URL_FILE: '/x' }, /Set one of them/],
  [{ TRUNKLINE_DATABASES: 'main=short://x' }, /main: url: must match/],
  [{ TRUNKLINE_DATABASES: 'Main=postgresql://x' }, /needs a name/],
  [{ TRUNKLINE_DATABASES: 'postgresql://user:short@x/app?sslmode=require' }, /needs a name/],
  [{ TRUNKLINE_DATABASES: 'a=postgresql://x,b=postgresql://user:short@y' }, /not commas/],
  [{ TRUNKLINE_DATABASES: 'a=postgresql://short a=postgresql://y' }, /the same name/],
  [
    { TRUNKLINE_DATABASES: 'a: { url: postgresql://short, queues: x }' },
    /a: queues: must be array/,
  ],
  [{ TRUNKLINE_DATABASES: 'a: [postgresql://short' }, /TRUNKLINE_DATABASES: /],
  [
    { TRUNKLINE_DATABASES: 'a=postgresql://x', DATABASE_URL: 'postgresql://x' },
    /Remove DATABASE_URL/,
  ],
])('refuses %j, and names no secret', (environment, explanation) => {
  expect(() => readConfig(environment)).toThrow(explanation);
  expect(() => readConfig(environment)).not.toThrow(/short|secret-of/);
});

it('reads several databases, as pairs or in YAML', () => {
  const [one, other] = ['postgresql://one/app', 'postgresql://other/app?sslmode=require'];
  const more = { directUrl: undefined, takesNewQueues: true, queuePatterns: [] };
  expect(readConfig({ TRUNKLINE_DATABASES: `main=${one} shop=${other}` })).toMatchObject({
    databaseUrl: one,
    databases: [
      { name: 'main', url: one, ...more },
      { name: 'shop', url: other, ...more },
    ],
  });
  const text = `main: ${one}\nshop: { url: '${other}', newQueues: false, queues: [shop-*] }`;
  expect(readConfig({ TRUNKLINE_DATABASES: text }).databases?.[1]).toEqual({
    name: 'shop',
    url: other,
    directUrl: undefined,
    takesNewQueues: false,
    queuePatterns: ['shop-*'],
  });
});

function fileWith(secret: string): string {
  const directory = mkdtempSync(join(tmpdir(), 'trunkline-test-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, 'key');
  writeFileSync(path, `${secret}\n`);
  return path;
}

it('reads secrets from files', () => {
  const { access } = readConfig({ TRUNKLINE_ENCRYPTION_KEY_FILE: fileWith(encryptionKey) });
  expect(access.encryptionKeys).toEqual([Buffer.alloc(32, 7)]);
});

it.each(['TRUNKLINE_ENCRYPTION_KEY', 'TRUNKLINE_PREVIOUS_ENCRYPTION_KEY'] as const)(
  'accepts %s beside its file only if their values are equal',
  (name) => {
    const keys = {
      TRUNKLINE_ENCRYPTION_KEY: encryptionKey,
      TRUNKLINE_PREVIOUS_ENCRYPTION_KEY: Buffer.alloc(32, 8).toString('base64'),
    };
    const withFile = (key: string) => readConfig({ ...keys, [`${name}_FILE`]: fileWith(key) });
    expect(withFile(keys[name]).access.encryptionKeys).toEqual([
      Buffer.alloc(32, 7),
      Buffer.alloc(32, 8),
    ]);
    expect(() => withFile(Buffer.alloc(32, 9).toString('base64'))).toThrow(
      new RegExp(`^${name} and ${name}_FILE have different values\\. Set one of them\\.$`),
    );
  },
);

it.each([
  'DATABASE_URL',
  'TRUNKLINE_DATABASES',
  'TRUNKLINE_PUSH_SECRET',
  'TRUNKLINE_ROOT_SECRET_ACCESS_KEY',
])('refuses %s beside its file even if their values are equal', (name) => {
  expect(() => readConfig({ [name]: 'same', [`${name}_FILE`]: fileWith('same') })).toThrow(
    `Both ${name} and ${name}_FILE are set.`,
  );
});

it('names variables that are misspelled, and none that Kubernetes sets', () => {
  const environment = {
    DATABASE_URL: 'postgresql://x',
    TRUNKLINE_POOL_SIZE: '5',
    TRUNKLINE_POOLSIZE: '5',
    TRUNKLINE_ROOT_ACCESS_KEY_ID_FILE: '/x',
    TRUNKLINE_PORT: 'tcp://10.0.0.1:9324',
    TRUNKLINE_PORT_9324_TCP_ADDR: '10.0.0.1',
    TRUNKLINE_SERVICE_HOST: '10.0.0.1',
  };
  expect(readConfig(environment).unknownSettings).toEqual([
    'TRUNKLINE_POOLSIZE',
    'TRUNKLINE_ROOT_ACCESS_KEY_ID_FILE',
  ]);
});

it.each(['DATABASE_URL', 'TRUNKLINE_ENCRYPTION_KEY', 'TRUNKLINE_PUSH_SECRET', 'PORT'])(
  'refuses a blank %s, but takes an empty one as unset',
  (name) => {
    expect(() => readConfig({ [name]: ' \n' })).toThrow(`${name}: Contains only whitespace`);
    expect(readConfig({ [name]: '', OTHER_PROGRAM: ' ' })).toEqual(readConfig({}));
  },
);
