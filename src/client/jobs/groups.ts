import { hasOnlyXmlCharacters, isMessageIdentifier } from '../../sqs/text.ts';
import type { TransactionLike } from '../database/database.ts';
import { keyStatements } from '../requests/keys/statements.ts';
import type { JobContext } from './context.ts';

export interface KeyGroup {
  groupId: string;
  /** Whether jobs with this key get the group now. A deploy may have removed the limit that gave it to earlier ones. */
  isDefault: boolean;
}

/** Returns the group of a key that is no valid group ID. Any other value stands for itself, and takes no query. */
export async function findKeyGroup(
  { callForValue, queue }: JobContext,
  key: unknown,
  transaction: TransactionLike | undefined,
): Promise<KeyGroup | undefined> {
  const isHashed =
    typeof key === 'string' &&
    /^.{1,256}$/su.test(key) &&
    !isMessageIdentifier(key) &&
    hasOnlyXmlCharacters(key);
  return isHashed
    ? await callForValue<KeyGroup>(keyStatements.findGroup, [queue.name, key], transaction)
    : undefined;
}
