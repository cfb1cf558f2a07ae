import type { MessageFilter } from './message-search.ts';

/** Every layer takes the conditions from here, because one that it left out would widen a discard or an erasure. */
const descriptions: Record<keyof MessageFilter, string> = {
  text: 'Text in the body or last error (case-sensitive), or a message or group ID',
  json: 'JSON that the body contains, such as {"customer": 42}',
  attribute: 'A message attribute, as name or name=value',
  id: 'A message ID or sequence number',
  group: 'A message group ID',
  state: 'A message state; the last four search the archive',
  source: 'The queue that dead-lettered the messages',
  reason: 'A failure reason, a whole error, or "(none)"',
  error: 'Text in the last error (case-sensitive)',
  since: 'Sent, or archived, at or after this ISO 8601 time',
  until: 'Sent, or archived, before this ISO 8601 time',
};

export const filterNames = Object.keys(descriptions) as (keyof MessageFilter)[];

/** Returns an object with a member for each condition. */
export function mapFilter<Value>(
  toValue: (name: keyof MessageFilter, description: string) => Value,
): Record<keyof MessageFilter, Value> {
  const members = filterNames.map((name) => [name, toValue(name, descriptions[name])]);
  return Object.fromEntries(members);
}
