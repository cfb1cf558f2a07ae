/** What the server and the console's pages must agree on about pausing a tenant. It imports no server code. */

/** `ReceiveMessage` alone is what viewers have, who must not be able to stop a tenant. */
export const groupPauseActions = ['ReceiveMessage', 'ChangeMessageVisibility'];

/** A pause without an end is assumed to last as long, when the console warns about retention. */
export const longestPauseSeconds = 365 * 86_400;

/** Whether a message group ID may have been derived from a key that is not a valid ID itself. */
export function isHashedKey(groupId: string): boolean {
  return /^[0-9a-f]{64}$/.test(groupId);
}

/** Keeps a request short even if every queue is locked. */
export const maxQueuesPerChange = 50;
