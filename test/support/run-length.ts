/** Selects the size of a test that both `npm test` and `npm run test:full` run. vitest.config.ts lists these tests. */
export function runLength({ quick, full }: { quick: number; full: number }): number {
  return process.env.TEST_FULL === 'true' ? full : quick;
}
