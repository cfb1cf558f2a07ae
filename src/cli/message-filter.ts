import type { InferredOptionTypes } from 'yargs';
import type { MessageFilter } from '../client/message-search.ts';
import { filterStates } from '../client/message-states.ts';
import { CommandError } from './command-error.ts';

const string = { type: 'string', requiresArg: true } as const;

/** The options that select messages. The database validates their values. */
export const filterOptions = {
  search: { ...string, describe: 'Text in the body (case-sensitive), or a message or group ID' },
  attribute: { ...string, describe: 'A message attribute, as name or name=value' },
  id: { ...string, describe: 'A message ID or sequence number' },
  group: { ...string, describe: 'A message group ID' },
  state: { choices: filterStates, describe: 'A message state; the last four search the archive' },
  source: { ...string, describe: 'The queue that dead-lettered the messages' },
  reason: { ...string, describe: 'A failure reason, a whole error, or "(none)"' },
} as const;

export function filterOf(options: InferredOptionTypes<typeof filterOptions>): MessageFilter {
  for (const [name, value] of Object.entries(options)) {
    if (name in filterOptions && Array.isArray(value)) {
      throw new CommandError(`--${name} can be given only once.`);
    }
  }
  const { search, attribute, id, group, state, source, reason } = options;
  return { text: search, attribute, id, group, state, source, reason };
}
