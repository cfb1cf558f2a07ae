import { contention, isConflict } from './contention.ts';

/** Runs a statement, and again at once when it failed because of a conflict. It did nothing then. */
export async function retryConflicts<Result>(run: () => Promise<Result>): Promise<Result> {
  for (let retries = 0; ; retries += 1) {
    try {
      return await run();
    } catch (error) {
      if (!isConflict(error) || retries >= contention.conflict.retries) {
        throw error;
      }
    }
  }
}
