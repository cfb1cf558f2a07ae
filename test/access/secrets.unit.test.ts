import crypto, { createDecipheriv, randomBytes } from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { KeyAccessControl } from '../../src/access/access-control.ts';
import type { AccessKeys } from '../../src/access/access-keys.ts';
import { SecretCipher } from '../../src/access/secret-cipher.ts';
import { credentials, signers } from './signature/signers.ts';

describe('A stored secret', () => {
  const key = randomBytes(32);
  const cipher = new SecretCipher([key]);

  it('is encrypted with AES-256-GCM and a nonce of its own', () => {
    const stored = cipher.encrypt('ID', 'secret');
    const nonce = stored.subarray(0, 12);
    const decipher = createDecipheriv('aes-256-gcm', key, nonce)
      .setAAD(Buffer.from('ID'))
      .setAuthTag(stored.subarray(12, 28));
    expect(`${decipher.update(stored.subarray(28))}${decipher.final()}`).toBe('secret');
    expect(cipher.encrypt('ID', 'secret').subarray(0, 12)).not.toEqual(nonce);
  });

  it('is useless with another encryption key, for another access key, or with a changed byte', () => {
    const stored = cipher.encrypt('ID', 'secret');
    expect(cipher.decrypt('ID', stored)).toBe('secret');
    expect(new SecretCipher([randomBytes(32)]).decrypt('ID', stored)).toBeUndefined();
    expect(cipher.decrypt('OTHER', stored)).toBeUndefined();
    for (const [index, byte] of stored.entries()) {
      const changed = Buffer.from(stored).fill(byte ^ 1, index, index + 1);
      expect(cipher.decrypt('ID', changed)).toBeUndefined();
    }
  });
});

describe('A comparison in constant time', () => {
  const control = new KeyAccessControl(
    {
      accountId: '000000000000',
      region: 'us-east-1',
      isRegionExplicit: false,
      rootKey: credentials,
      isOpenWithoutKeys: false,
    },
    {} as AccessKeys,
  );

  /** Makes `timingSafeEqual` deny everything, so that only a comparison without it can succeed. */
  function denyComparisons(): void {
    const spy = vi.spyOn(crypto, 'timingSafeEqual').mockReturnValue(false);
    syncBuiltinESMExports();
    onTestFinished(() => {
      spy.mockRestore();
      syncBuiltinESMExports();
    });
  }

  it('decides whether a secret is correct', async () => {
    const check = () => control.isSecretOf(credentials.accessKeyId, credentials.secretAccessKey);
    expect(await check()).toBe(true);
    denyComparisons();
    expect(await check()).toBe(false);
  });

  it('decides whether a signature is correct', async () => {
    const signed = await signers['in a header by aws4'](
      { method: 'POST', host: 'localhost', path: '/', query: {}, headers: {}, body: '{}' },
      new Date(),
    );
    const origin = { sourceIp: '127.0.0.1', isSecure: false, userAgent: undefined, otherHosts: [] };
    await control.accessOf({ ...signed, ...origin });
    denyComparisons();
    await expect(control.accessOf({ ...signed, ...origin })).rejects.toThrow('does not match');
  });
});
