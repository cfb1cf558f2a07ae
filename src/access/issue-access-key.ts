import { randomBytes } from 'node:crypto';
import type { AccessKeyStore } from '../postgres/stores/access-key-store.ts';
import type { SecretCipher } from './secret-cipher.ts';

export interface IssuedAccessKey {
  accessKeyId: string;
  /** Nobody can read it again. */
  secretAccessKey: string;
}

/**
 * Creates an access key.
 *
 * @throws {DatabaseError} TQ012 for a wrong account, user name or policy
 */
export async function issueAccessKey(
  store: AccessKeyStore,
  cipher: SecretCipher,
  owner: { accountId: string; userName: string; policy: string },
): Promise<IssuedAccessKey> {
  // As long as those of AWS, in case a client checks them.
  const accessKeyId = `TRNK${randomBytes(8).toString('hex').toUpperCase()}`;
  const secretAccessKey = randomBytes(20).toString('hex');
  const encryptedSecret = cipher.encrypt(accessKeyId, secretAccessKey);
  await store.create({ ...owner, accessKeyId, encryptedSecret });
  return { accessKeyId, secretAccessKey };
}
