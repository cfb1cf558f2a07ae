import { CommandError } from '../command-error.ts';

/** Options that several commands have. */

export const queueName = {
  type: 'string',
  demandOption: true,
  describe: 'The name of the queue',
} as const;

/** Returns the error for an option's value, which must not be a secret. */
export function invalidValue(rule: string, value: unknown): CommandError {
  return new CommandError(`${rule} Found "${value}".`);
}

export function singleString(describe: string) {
  return { type: 'string', requiresArg: true, describe } as const;
}

/** An option whose value is a whole number. The database checks its range. */
export function wholeNumber(describe: string) {
  return {
    type: 'number',
    // Otherwise yargs would turn a value such as 5m into NaN, which the error could not name.
    string: true,
    requiresArg: true,
    describe,
    coerce(text: unknown): number {
      const value = Number(text);
      if (!Number.isSafeInteger(value) || String(text).trim() === '') {
        throw invalidValue(`Expected a single whole number: ${describe}.`, text);
      }
      return value;
    },
  } as const;
}
