import { randomUUID } from 'node:crypto';
import type { Argv } from 'yargs';
import {
  describeDryRun,
  describeRepair,
  noCounts,
  type RepairCounts,
} from '../../admin/repair/repair-counts.ts';
import type { ErasureFilter } from '../../core/messages/message-search.ts';
import type { LocatedQueue } from '../../engine/queue-database.ts';
import type { Actor } from '../../postgres/stores/actor.ts';
import { filterOf } from '../arguments/message-filter.ts';
import { queueName } from '../arguments/options.ts';
import { withDatabases } from '../command-database.ts';
import { CommandError } from '../command-error.ts';
import { confirm } from '../terminal/confirm.ts';
import { clearProgress, remark, report, showProgress } from '../terminal/output.ts';
import { untilStopped } from '../terminal/stopping.ts';
import { describeOldArchives, eraseBatch, searchEverywhere } from './erase-statements.ts';
import { hasConditions, repairOptions } from './repair.ts';

const batchSize = 5_000;
const maxSearches = 5;
const someRemain = 'Some matching messages remain. Run the command again.';

const countedAs = {
  erased: 'done',
  notice_erased: 'done',
  locked: 'locked',
  not_found: 'notFound',
  other_database: 'notFound',
} as const;

export function eraseCommand(parser: Argv<{ json: boolean }>) {
  return parser.command(
    'erase <queue>',
    'Remove matching messages for good, with their dead letters and archive entries',
    (options) =>
      options
        .positional('queue', queueName)
        .options(repairOptions)
        .option('match', {
          choices: ['words', 'parts'] as const,
          describe: 'Whether --search matches only whole words and addresses, or parts of them too',
        }),
    async (options) => {
      const conditions = filterOf(options);
      if (!hasConditions(conditions)) {
        throw new CommandError('Select messages with --search, --id or another filter.');
      }
      const filter = { ...conditions, match: options.match };
      await withDatabases({ queue: options.queue }, async ({ databases, findQueue, actor }) => {
        const queue = await findQueue(options.queue);
        const { messageIds, unsearched, queueNames } = await searchEverywhere(queue, filter);
        const skipped = [
          ...unsearched.map((name) => `the messages of ${name} in another database`),
          ...(await describeOldArchives(databases, queue, queueNames)),
        ];
        const found = { ...noCounts, matched: messageIds.length };
        if (options.dryRun || found.matched === 0) {
          report(options.json, found, describeDryRun(found));
        } else {
          remark(describeDryRun(found));
          if (!options.yes) {
            await confirm(`Erase them from ${queue.name}, its dead letters and their archives?`);
          }
          const operation = { ...actor, operationId: randomUUID() };
          await eraseMatches(queue, filter, messageIds, operation, options);
        }
        if (skipped.length > 0) {
          throw new CommandError(`Not searched: ${skipped.join(', ')}. Erase messages there too.`);
        }
      });
    },
  );
}

/**
 * A match that has vanished may have been redriven under a new ID, so that takes another search. An answer to the
 * question covers only the IDs that were counted, so it always takes one, to say what is left.
 */
async function eraseMatches(
  queue: LocatedQueue,
  filter: ErasureFilter,
  matches: string[],
  actor: Actor,
  { yes, json }: { yes: boolean; json: boolean },
): Promise<void> {
  const counts: RepairCounts = { ...noCounts, matched: matches.length };
  const confirmed = yes ? undefined : new Set(matches);
  await untilStopped(async (signal) => {
    for (let ids = matches, searches = 1; ; searches += 1) {
      counts.notFound = 0;
      let hasVanished = false;
      for (let index = 0; index < ids.length; index += batchSize) {
        if (signal.aborted) {
          throw new CommandError('Interrupted. Run the command again to continue.');
        }
        showProgress(`${index} of ${ids.length}`, index / ids.length);
        for (const outcome of await eraseBatch(queue, ids.slice(index, index + batchSize), actor)) {
          counts[countedAs[outcome]] += 1;
          hasVanished ||= outcome !== 'erased';
        }
      }
      if (!hasVanished && yes) {
        return;
      }
      if (counts.locked > 0 || searches === maxSearches) {
        throw new CommandError(someRemain);
      }
      const { messageIds } = await searchEverywhere(queue, filter);
      ids = messageIds.filter((id) => confirmed?.has(id) ?? true);
      counts.matched = counts.done + messageIds.length;
      if (ids.length === 0 && messageIds.length > 0) {
        counts.unconfirmed = messageIds.length;
        throw new CommandError(someRemain);
      }
      if (messageIds.length === 0) {
        counts.notFound = 0;
        return;
      }
    }
  }).finally(() => {
    clearProgress();
    report(json, counts, describeRepair('erase', counts));
  });
}
