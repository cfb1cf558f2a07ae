import { hash } from 'node:crypto';
import * as fc from 'fast-check';

/** Every run tries the same cases, so a failure is reproducible. TEST_SEED selects others. */
export const seed: number = Number(process.env.TEST_SEED || 1);

fc.configureGlobal({ seed });

/** Returns a replacement for `Math.random` whose numbers depend only on the seed and the name. */
export function seededRandom(name: string): () => number {
  let count = 0;
  return () => hash('sha256', `${seed} ${name} ${count++}`, 'buffer').readUInt32BE() / 2 ** 32;
}
