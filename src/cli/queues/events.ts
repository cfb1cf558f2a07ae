import type { Argv } from 'yargs';
import { parseDuration } from '../../admin/duration.ts';
import type { QueueEvent } from '../../admin/event-shapes.ts';
import { mergeEvents, readEvents } from '../../admin/events.ts';
import { typedDatabase } from '../../postgres/statements/typed-database.ts';
import { invalidValue, wholeNumber } from '../arguments/options.ts';
import { requireSchema, withEachDatabase } from '../command-database.ts';
import { remark, report, table } from '../terminal/output.ts';

const maxLimit = 10_000;
/** No retention is longer, and far longer periods would overflow a timestamp. */
const maxSeconds = 100 * 366 * 86_400;

export function eventsCommand(parser: Argv<{ json: boolean }>) {
  return parser.command(
    'events [queue]',
    'Show who created, changed, paused, purged, repaired or deleted queues',
    (options) =>
      options
        .positional('queue', { type: 'string', describe: 'A queue, which may have been deleted' })
        .options({
          action: { type: 'string', requiresArg: true, describe: 'Such as purge_queue' },
          since: {
            type: 'string',
            requiresArg: true,
            describe: 'How far to look back, such as 30m, 12h or 7d',
            coerce: toSeconds,
          },
          limit: { ...wholeNumber('How many events to show'), default: 50 },
        }),
    async ({ queue: queueName, action, since: withinSeconds, limit, json }) => {
      if (limit < 1 || limit > maxLimit) {
        throw invalidValue(`--limit must be between 1 and ${maxLimit}.`, limit);
      }
      const lists = await withEachDatabase(async (database) => {
        await requireSchema(database, { onlyReads: true });
        const { rows } = await database.pool.query('select trunkline._account_id() as id');
        const query = { accountId: rows[0].id, queueName, action, withinSeconds };
        return await readEvents(typedDatabase(database.pool), { ...query, limit: limit + 1 });
      });
      const found = mergeEvents(lists);
      const events = found.slice(0, limit);
      report(json, events, events.length === 0 ? 'No events were found.' : describe(events));
      if (found.length > limit) {
        remark('There are older events. Raise --limit to see them.');
      }
    },
  );
}

function toSeconds(value: string): number {
  const seconds = parseDuration(value);
  if (seconds === undefined) {
    throw invalidValue('--since must be a whole number with a unit: 90s, 30m, 12h or 7d.', value);
  }
  return Math.min(seconds, maxSeconds);
}

function describe(events: readonly QueueEvent[]): string {
  return table(
    ['time', 'queue', 'action', 'actor', 'source', 'details'],
    events.map(({ source, actor, loginRole, applicationName, ...event }) => [
      `${event.occurredAt.slice(0, 19)}Z`,
      event.queueName ?? '-',
      event.action,
      source === 'sql' && loginRole !== actor ? `${actor} (login ${loginRole})` : actor,
      source === 'sql' && applicationName ? `sql (${applicationName})` : source,
      event.summary,
    ]),
  );
}
