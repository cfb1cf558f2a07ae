/** `npm run test:full` repeats every test file that imports this module. vitest.config.ts finds them by that import. */
export const isNightly = process.env.TEST_FULL === 'true';

/** Selects the size of a test. */
export function runLength({ quick, full }: { quick: number; full: number }): number {
  return isNightly ? full : quick;
}

/** Returns the further cases of a test, which only `npm run test:full` runs. */
export function nightly<const Case>(...cases: Case[]): Case[] {
  return isNightly ? cases : [];
}
