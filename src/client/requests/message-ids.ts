import { TrunklineError } from '../../core/errors/error.ts';

export function toMessageIdsJson(messageIds: readonly string[]): string {
  if (!Array.isArray(messageIds)) {
    throw new TrunklineError('InvalidParameterValue', 'messageIds must be an array.');
  }
  return JSON.stringify(messageIds);
}
