import pRetry from 'p-retry';

const pausesMs = { minTimeout: 1_000, maxTimeout: 15_000 };

/**
 * Does work that needs a database which may be down. Resolves after the first try, and goes on trying.
 *
 * @param onFailure called when the first try fails
 * @returns what resolves when the work is done, or no try is under way after the signal
 */
export async function retryUntilUp(
  work: () => Promise<void>,
  signal: AbortSignal,
  onFailure: (error: Error) => void = () => {},
): Promise<{ ended: Promise<void> }> {
  const firstTry = Promise.withResolvers<void>();
  const ended = pRetry(work, {
    ...pausesMs,
    retries: Number.POSITIVE_INFINITY,
    signal,
    onFailedAttempt({ error, attemptNumber }) {
      if (attemptNumber === 1) {
        onFailure(error);
        firstTry.resolve();
      }
    },
  })
    // Only the signal ends it without success.
    .catch(() => {})
    .finally(firstTry.resolve);
  await firstTry.promise;
  return { ended };
}
