import { readJsonText } from '../../config/input/json.ts';
import { CommandError } from '../command-error.ts';

/** A string option. Without the check, yargs would turn a repeated one into an array. */
export function singleString(describe: string) {
  return {
    type: 'string',
    requiresArg: true,
    describe,
    coerce(value: unknown): string {
      if (typeof value !== 'string') {
        throw new CommandError(`Expected exactly one value: ${describe}`);
      }
      return value;
    },
  } as const;
}

export const topicName = {
  type: 'string',
  demandOption: true,
  describe: 'The name of the topic',
} as const;

export const filterOptions = {
  'filter-policy': singleString('A filter policy, as JSON or the path of a JSON file'),
  'filter-policy-scope': {
    choices: ['MessageAttributes', 'MessageBody'],
    describe: 'What the filter applies to; MessageAttributes by default',
  },
} as const;

export function readFilterPolicy(jsonOrPath: string): string {
  return /^\s*[{[]/.test(jsonOrPath) ? jsonOrPath : readJsonText(jsonOrPath);
}
