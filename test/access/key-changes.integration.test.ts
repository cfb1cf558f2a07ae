import { setTimeout as sleep } from 'node:timers/promises';
import { Pool } from 'pg';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { AccessKeys } from '../../src/access/access-keys.ts';
import { SecretCipher } from '../../src/access/secret-cipher.ts';
import { readConfig } from '../../src/config/config.ts';
import { AccessKeyStore } from '../../src/postgres/stores/access-key-store.ts';
import { refusal } from '../support/both-protocols.ts';
import { jsonClient } from '../support/clients.ts';
import { useDatabase } from '../support/database.ts';
import { sendJson } from '../support/protocol-requests.ts';
import { openServer } from '../support/server.ts';
import { requireDefined } from '../support/values.ts';
import {
  encryptionKey,
  guardedAccess,
  ownAccount,
  policyOf,
  rootKey,
  TestKeys,
} from './access-keys.ts';

const database = useDatabase();
const keys = new TestKeys(database);

/** The manual promises that a change applies after this time. A longer sleep on a busy machine does no harm. */
const promisedMs = 2_000;

it('admits nobody beyond loopback until a key exists, and notes when the key is used', async () => {
  // Only the settings name a public address. The server listens on loopback.
  const { access } = readConfig({
    HOST: '0.0.0.0',
    TRUNKLINE_ENCRYPTION_KEY: encryptionKey.toString('base64'),
  });
  const server = await openServer(database.url, { access });
  onTestFinished(() => server.close());
  const stranger = jsonClient(server.url, { accessKeyId: 'any', secretAccessKey: 'any' });
  onTestFinished(() => stranger.destroy());
  expect((await sendJson(server.url, 'ListQueues')).status).toBe(403);
  expect((await refusal(stranger.listQueues({}))).code).toBe('InvalidClientTokenId');

  const key = await keys.issue();
  const lastUse = async () => (await keys.store.find(key.accessKeyId))?.lastUsedAt;
  // The server does not wait for this write, so only a spy can show that there is none.
  const noteUse = vi.spyOn(AccessKeyStore.prototype, 'noteUse');
  onTestFinished(() => noteUse.mockRestore());
  const guesser = jsonClient(server.url, { ...key, secretAccessKey: 'guessed' });
  onTestFinished(() => guesser.destroy());
  expect((await refusal(guesser.listQueues({}))).code).toBe('SignatureDoesNotMatch');
  expect(noteUse).not.toHaveBeenCalled();
  expect(await lastUse()).toBeUndefined();
  const client = jsonClient(server.url, key);
  onTestFinished(() => client.destroy());
  await client.listQueues({});
  await expect.poll(lastUse).toBeInstanceOf(Date);
});

describe('A server that is open without keys', () => {
  const own = useDatabase();

  async function statusOfStranger(root?: typeof rootKey): Promise<number> {
    const access = { ...guardedAccess, rootKey: root, isOpenWithoutKeys: true };
    const { url, close } = await openServer(own.url, { access });
    return (await sendJson(url, 'ListQueues').finally(close)).status;
  }

  it('is closed by a root key, and even by a disabled access key', async () => {
    expect(await statusOfStranger()).toBe(200);
    expect(await statusOfStranger(rootKey)).toBe(403);
    const ownKeys = new TestKeys(own);
    await ownKeys.store.change((await ownKeys.issue()).accessKeyId, { isEnabled: false });
    expect(await statusOfStranger()).toBe(403);
  });
});

it('issues secrets of 160 random bits', async () => {
  const issued = await Promise.all(Array.from({ length: 20 }, () => keys.issue()));
  const secrets = issued.map(({ secretAccessKey }) => secretAccessKey);
  expect(secrets).toEqual(secrets.map(() => expect.stringMatching(/^[0-9a-f]{40}$/)));
  for (let digit = 0; digit < 40; digit += 1) {
    expect(new Set(secrets.map((secret) => secret[digit])).size).toBeGreaterThan(2);
  }
});

/** A server's cache in front of a store that answers at once, so that a busy database cannot look like an outage. */
async function cacheOfOneKey() {
  const { accessKeyId } = await keys.issue();
  const stored = requireDefined(await keys.store.find(accessKeyId));
  const store = { hasAny: vi.fn(async () => true), find: vi.fn(async () => stored) };
  const cipher = new SecretCipher([encryptionKey]);
  const cache = new AccessKeys(store as unknown as AccessKeyStore, cipher, () => {});
  expect(await cache.find(accessKeyId)).toMatchObject({ accessKeyId });
  return { accessKeyId, stored, store, cache };
}

it('notices a disabled key and a first key within two seconds', async () => {
  const { accessKeyId, stored, store, cache } = await cacheOfOneKey();
  store.hasAny.mockResolvedValueOnce(false);
  expect(await cache.hasAny()).toBe(false);
  store.find.mockResolvedValue({ ...stored, isEnabled: false });
  await sleep(promisedMs);
  expect(cache.isKnownEmpty).toBe(false);
  expect(await cache.hasAny()).toBe(true);
  expect(await cache.find(accessKeyId)).toBeUndefined();
});

it('stays closed during an outage, and accepts only the keys that it knows', async () => {
  const { accessKeyId, store, cache } = await cacheOfOneKey();
  expect(await cache.hasAny()).toBe(true);
  store.hasAny.mockRejectedValue(new Error('down'));
  store.find.mockRejectedValue(new Error('down'));
  await sleep(promisedMs);
  expect(await cache.hasAny()).toBe(true);
  expect(cache.isKnownEmpty).toBe(false);
  expect(await cache.find(accessKeyId)).toMatchObject({ accessKeyId });
  await expect(cache.find('UNKNOWN')).rejects.toThrow('down');

  const cold = new AccessKeys(store as unknown as AccessKeyStore, undefined, () => {});
  await expect(cold.hasAny()).rejects.toThrow('down');
});

it('notices a disabled key even if the database answers late', async () => {
  const { accessKeyId, stored, store, cache } = await cacheOfOneKey();
  let answer = (): void => {};
  store.find.mockReturnValue(
    new Promise((resolve) => {
      answer = () => resolve({ ...stored, isEnabled: false });
    }),
  );
  await sleep(promisedMs);
  expect(await cache.find(accessKeyId)).toMatchObject({ accessKeyId });
  answer();
  await sleep(0);
  expect(await cache.find(accessKeyId)).toBeUndefined();
});

it("writes each change of a key to PostgreSQL's log", async () => {
  const pool = new Pool({ connectionString: database.url, options: '-c client_min_messages=log' });
  onTestFinished(() => pool.end());
  const lines: string[] = [];
  pool.on('connect', (client) => {
    client.on('notice', ({ severity, message }) => lines.push(`${severity} ${message}`));
  });
  const logged = new TestKeys({ ...database, pool });
  const { accessKeyId } = await logged.issue();
  await logged.store.change(accessKeyId, { isEnabled: false });
  await logged.store.change(accessKeyId, { isEnabled: true });
  await logged.store.change(accessKeyId, { policy: policyOf({ Effect: 'Deny' }) });
  await logged.store.delete(accessKeyId, true);
  expect(lines.filter((line) => line.includes('Access key'))).toEqual(
    ['created', 'disabled', 'enabled', 'given another policy', 'deleted'].map((change) =>
      expect.stringContaining(
        `LOG Access key ${accessKeyId} of user ann in account ${ownAccount} was ${change} by`,
      ),
    ),
  );
});
