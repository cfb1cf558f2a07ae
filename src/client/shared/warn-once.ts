import { emitWarning } from '../../core/standard-error.ts';

/** A program that spreads data into its requests could otherwise fill the memory and the log with names. */
const maxWarnings = 100;
const warned = new Set<string>();

/** Warns once per process for each key. It suits mistakes that working programs make, which must not throw. */
export function warnOnce(key: string, toText: () => string): void {
  if (warned.size < maxWarnings && !warned.has(key)) {
    warned.add(key);
    emitWarning(toText(), 'TrunklineWarning');
  }
}
