import * as fc from 'fast-check';
import { it } from 'vitest';
import { runLength } from '../support/run-length.ts';

/** Cases of a usual test run. */
const usualCases = runLength({ quick: 60, full: 400 });

/** From `npm run fuzz`. */
const minutes = Number(process.env['FUZZ_MINUTES'] ?? 0);

/** Defines a test that looks for a case in which a property does not hold. All tests of a file run at the same time. */
export function fuzz<Case>(name: string, property: () => fc.Property<Case>): void {
  const milliseconds = minutes * 60_000;
  it.concurrent(
    name,
    () =>
      fc.assert(
        property(),
        minutes > 0
          ? {
              numRuns: Number.MAX_SAFE_INTEGER,
              plugins: [fc.interruptAfterTimeLimit(milliseconds)],
              seed: Date.now(),
            }
          : { numRuns: usualCases, seed: 1 },
      ),
    milliseconds + 120_000,
  );
}
