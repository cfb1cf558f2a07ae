import type { InferredOptionTypes } from 'yargs';
import { parseDuration } from '../../admin/duration.ts';
import type { MessageFilter } from '../../core/messages/message-search.ts';
import { filterStates } from '../../core/messages/message-states.ts';
import { CommandError } from '../command-error.ts';

const string = { type: 'string', requiresArg: true } as const;

/** The options that select messages. The database validates their values. */
export const filterOptions = {
  search: {
    ...string,
    describe: 'Text in the body or last error (case-sensitive), or a message or group ID',
  },
  'body-json': { ...string, describe: 'JSON that the body contains, such as {"customer": 42}' },
  attribute: { ...string, describe: 'A message attribute, as name or name=value' },
  id: { ...string, describe: 'A message ID or sequence number' },
  group: { ...string, describe: 'A message group ID' },
  state: { choices: filterStates, describe: 'A message state; the last four search the archive' },
  source: { ...string, describe: 'The queue that dead-lettered the messages' },
  reason: { ...string, describe: 'A failure reason, a whole error, or "(none)"' },
  error: { ...string, describe: 'Text in the last error (case-sensitive)' },
  since: { ...string, describe: 'Sent or archived since: an age such as 2h, or 2030-01-31T09:30Z' },
  until: { ...string, describe: 'Sent or archived before: an age or a time, as for --since' },
} as const;

export function filterOf(options: InferredOptionTypes<typeof filterOptions>): MessageFilter {
  for (const [name, value] of Object.entries(options)) {
    if (name in filterOptions && Array.isArray(value)) {
      throw new CommandError(`--${name} can be given only once.`);
    }
  }
  const { search, attribute, id, group, state, source, reason, error } = options;
  const [since, until] = [options.since, options.until].map(toTime);
  const json = options['body-json'];
  return { text: search, json, attribute, id, group, state, source, reason, error, since, until };
}

/** Resolves an age once, so that a command acts on the range that it counted. */
function toTime(value: string | undefined): Date | string | undefined {
  const seconds = parseDuration(value ?? '');
  return seconds === undefined ? value : new Date(Math.max(0, Date.now() - seconds * 1_000));
}
