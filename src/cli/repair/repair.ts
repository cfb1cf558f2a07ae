import { randomUUID } from 'node:crypto';
import type { Argv } from 'yargs';
import {
  countEligible,
  describeDryRun,
  describeRepair,
  noCounts,
  type RepairCounts,
} from '../../admin/repair/repair-counts.ts';
import { type RepairRequest, runRepairStep } from '../../admin/repair/repair-step.ts';
import type { MessageFilter } from '../../core/messages/message-search.ts';
import { backlogStates } from '../../core/messages/message-states.ts';
import { filterOf, filterOptions } from '../arguments/message-filter.ts';
import { queueName } from '../arguments/options.ts';
import { withDatabases } from '../command-database.ts';
import { CommandError } from '../command-error.ts';
import { confirm } from '../terminal/confirm.ts';
import { clearProgress, remark, report, showProgress } from '../terminal/output.ts';
import { untilStopped } from '../terminal/stopping.ts';
import { warnOfOtherArchives } from './archive-notice.ts';

export const repairOptions = {
  ...filterOptions,
  'dry-run': { type: 'boolean', default: false, describe: 'Only count the matching messages' },
  yes: { type: 'boolean', default: false, describe: 'Do not ask for confirmation' },
} as const;

/** For the commands that act on the backlog, and refuse the states of the archive. */
export const backlogRepairOptions = {
  ...repairOptions,
  state: { choices: [...backlogStates, 'retrying'], describe: 'A message state' },
} as const;

export function hasConditions(filter: MessageFilter): boolean {
  return Object.values(filter).some((value) => value !== undefined);
}

export function discardCommand(parser: Argv<{ json: boolean }>) {
  return parser.command(
    'discard <queue>',
    'Delete the messages that match a search',
    (options) => options.positional('queue', queueName).options(backlogRepairOptions),
    async (options) => {
      const filter = filterOf(options);
      if (!hasConditions(filter)) {
        throw new CommandError(
          'Select messages with --search, --id or another filter. To delete all of them, use `trunkline purge`.',
        );
      }
      await repairMatches({ action: 'discard', filter }, options);
    },
  );
}

export function expediteCommand(parser: Argv<{ json: boolean }>) {
  return parser.command(
    'expedite <queue>',
    'Make matching retrying or delayed messages due now',
    (options) =>
      options
        .positional('queue', queueName)
        .options(backlogRepairOptions)
        .example('$0 expedite mails --state retrying', ''),
    async (options) => {
      const filter = filterOf(options);
      if (!hasConditions(filter)) {
        throw new CommandError('Select messages with --state retrying, --id or another filter.');
      }
      await repairMatches({ action: 'expedite', filter }, options);
    },
  );
}

/** A shared dead-letter queue may hold work that should not run again, such as a declined charge. */
export function listSources(sources: readonly (readonly [name: string, count: number])[]): void {
  if (sources.length > 1) {
    const list = [...sources]
      .sort(([, one], [, other]) => other - one)
      .map(([name, count]) => `${name} (${count.toLocaleString('en')})`);
    remark(
      `These dead letters come from several queues: ${list.join(', ')}. --source selects those of one queue.`,
    );
  }
}

/** Counts the matches, asks for confirmation, and then acts on those that it has counted. */
export async function repairMatches(
  request: Pick<RepairRequest, 'action' | 'filter' | 'to' | 'keepsIds'>,
  options: { queue: string; dryRun: boolean; yes: boolean; json: boolean },
): Promise<void> {
  const { action, to } = request;
  const { dryRun, yes, json } = options;
  await withDatabases({ queue: options.queue }, async ({ databases, findQueue, actor }) => {
    const queue = await findQueue(options.queue);
    const found = { ...noCounts };
    const sources = new Map<string, number>();
    const count = (position?: RepairRequest['position']) =>
      runRepairStep(
        { databases, queue, counts: found, sources },
        { ...request, isDryRun: true, position },
      );
    let last = await count();
    while (last.next !== null) {
      showProgress(`Counting: ${found.matched}`);
      last = await count(last.next);
    }
    clearProgress();
    if (action === 'replay') {
      await warnOfOtherArchives(queue, databases);
    }
    if (action === 'redrive') {
      listSources([...sources]);
    }
    const eligible = countEligible(found);
    if (dryRun || (yes ? found.matched : eligible) === 0) {
      report(json, found, describeDryRun(found));
      return;
    }
    remark(describeDryRun(found));
    if (!yes) {
      const them =
        eligible === found.matched ? 'them' : `the other ${eligible.toLocaleString('en')}`;
      await confirm(
        {
          redrive: `Redrive ${them} to ${to ?? 'their source queues'}?`,
          discard: `Delete ${them} from ${queue.name}?`,
          expedite: `Make ${them} due now?`,
          replay: `Send ${them} to ${queue.name} again?`,
        }[action],
      );
    }

    const counts: RepairCounts = { ...noCounts };
    const context = { databases, queue, counts, actor: { ...actor, operationId: randomUUID() } };
    await untilStopped(async (signal) => {
      let position: RepairRequest['position'] | null = yes ? undefined : last.start;
      while (position !== null) {
        if (signal.aborted) {
          throw new CommandError(
            action === 'replay'
              ? 'Interrupted. Running the command again would start over and send duplicates.'
              : 'Interrupted. Run the command again to continue.',
          );
        }
        const handled = Math.min(counts.matched - (counts.unconfirmed ?? 0), found.matched);
        showProgress(`${handled} of ${found.matched}`, handled / found.matched);
        const step: RepairRequest = { ...request, isDryRun: false, position };
        position = (await runRepairStep(context, step)).next;
      }
    }).finally(() => {
      clearProgress();
      report(json, counts, describeRepair(action, counts));
    });
  });
}
