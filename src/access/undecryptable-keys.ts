import type { StoredAccessKey } from '../postgres/stores/access-key-store.ts';
import type { SecretCipher } from './secret-cipher.ts';

/** Returns the IDs of the keys whose secrets the cipher cannot decrypt. */
export function findUndecryptable(
  keys: readonly StoredAccessKey[],
  cipher: SecretCipher,
): string[] {
  return keys
    .filter((key) => cipher.decrypt(key.accessKeyId, key.encryptedSecret) === undefined)
    .map(({ accessKeyId }) => accessKeyId);
}

/** @param settings the names under which the reader sets the encryption keys */
export function describeUndecryptable(
  ids: string,
  settings: { current: string; previous: string },
): string {
  return `These access keys cannot be decrypted with this ${settings.current}, so their requests are refused: ${ids}. Correct that setting, set the key that encrypted them as ${settings.previous}, or delete them.`;
}
