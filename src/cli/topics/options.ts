import { readJsonText } from '../../config/input/json.ts';
import { singleString } from '../arguments/options.ts';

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
