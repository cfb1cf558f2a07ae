import { limits } from '../../sqs/limits.ts';

/** Returns whether a target may refuse the wanted retention for being too long. */
export function mayExceedLimit(wanted: number, present: number): boolean {
  return wanted > Math.min(present, limits.retentionSeconds);
}

/**
 * Sets the wanted retention, or else raises the present one as far as the target allows. No action of the SQS API reports
 * that limit, so this searches for it, beginning with AWS's. It never tries a shorter retention, which would delete
 * messages.
 *
 * @param trySetting returns whether the target has accepted the value
 * @returns the retention that the queue has now
 */
export async function setLongestRetention(
  wanted: number,
  present: number,
  trySetting: (seconds: number) => Promise<boolean>,
): Promise<number> {
  if (await trySetting(wanted)) {
    return wanted;
  }
  const guesses = [limits.retentionSeconds, limits.retentionSeconds + 1];
  let [accepted, refused] = [present, wanted];
  while (refused - accepted > 1) {
    const seconds =
      guesses.find((guess) => guess > accepted && guess < refused) ??
      Math.floor((accepted + refused) / 2);
    if (await trySetting(seconds)) {
      accepted = seconds;
    } else {
      refused = seconds;
    }
  }
  return accepted;
}
