import type { InferredOptionTypes } from 'yargs';
import { parseDuration } from '../../admin/duration.ts';
import { mapFilter } from '../../core/messages/filter-names.ts';
import type { MessageFilter } from '../../core/messages/message-search.ts';
import { filterStates } from '../../core/messages/message-states.ts';

const string = { type: 'string', requiresArg: true } as const;
const { text, json, ...others } = mapFilter((_name, describe) => ({ ...string, describe }));

/** The options that select messages. The database validates their values. */
export const filterOptions = {
  search: text,
  'body-json': json,
  ...others,
  state: { choices: filterStates, describe: others.state.describe },
  since: { ...string, describe: 'Sent or archived since: an age such as 2h, or 2030-01-31T09:30Z' },
  until: { ...string, describe: 'Sent or archived before: an age or a time, as for --since' },
} as const;

export function filterOf(options: InferredOptionTypes<typeof filterOptions>): MessageFilter {
  const [since, until] = [options.since, options.until].map(toTime);
  const given = { ...options, text: options.search, json: options['body-json'], since, until };
  return mapFilter((name) => given[name]) as MessageFilter;
}

/** Resolves an age once, so that a command acts on the range that it counted. */
function toTime(value: string | undefined): Date | string | undefined {
  const seconds = parseDuration(value ?? '');
  return seconds === undefined ? value : new Date(Math.max(0, Date.now() - seconds * 1_000));
}
