import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto';
import type { EncryptionKeys } from '../config/access-settings.ts';

const algorithm = 'aes-256-gcm';
const nonceBytes = 12;
const tagBytes = 16;

/** Encrypts the secrets of access keys for the database, with keys that are not in the database. */
export class SecretCipher {
  readonly #keys: EncryptionKeys;

  constructor(keys: EncryptionKeys) {
    this.#keys = keys;
  }

  /** @param accessKeyId whose secret it is; a secret cannot be decrypted as that of another key */
  encrypt(accessKeyId: string, secret: string): Buffer {
    const nonce = randomBytes(nonceBytes);
    const cipher = createCipheriv(algorithm, this.#keys[0], nonce).setAAD(Buffer.from(accessKeyId));
    const encrypted = Buffer.concat([cipher.update(secret, 'utf8'), cipher.final()]);
    return Buffer.concat([nonce, cipher.getAuthTag(), encrypted]);
  }

  /** Returns undefined when none of the keys has encrypted it. */
  decrypt(accessKeyId: string, stored: Buffer): string | undefined {
    for (const key of this.#keys) {
      try {
        const decipher = createDecipheriv(algorithm, key, stored.subarray(0, nonceBytes))
          .setAAD(Buffer.from(accessKeyId))
          .setAuthTag(stored.subarray(nonceBytes, nonceBytes + tagBytes));
        const secret = decipher.update(stored.subarray(nonceBytes + tagBytes));
        return Buffer.concat([secret, decipher.final()]).toString('utf8');
      } catch {
        // Encrypted with another key, or changed.
      }
    }
    return undefined;
  }
}
