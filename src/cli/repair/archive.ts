import type { Argv } from 'yargs';
import { readArchiveStatus } from '../../admin/archive-status.ts';
import type { ArchiveStatus } from '../../admin/console/shapes.ts';
import { duration, parseDuration } from '../../admin/duration.ts';
import { lossesOfArchiveRetention } from '../../admin/losses.ts';
import { filterOf } from '../arguments/message-filter.ts';
import { invalidValue, queueName } from '../arguments/options.ts';
import { withDatabases } from '../command-database.ts';
import { CommandError } from '../command-error.ts';
import { confirmLosses } from '../terminal/confirm.ts';
import { report, table } from '../terminal/output.ts';
import { hasConditions, repairMatches, repairOptions } from './repair.ts';

export function archiveCommands(parser: Argv<{ json: boolean }>) {
  return parser
    .command(
      'archive <queue>',
      "Show a queue's archive, or set its retention",
      (options) =>
        options.positional('queue', queueName).options({
          retention: {
            type: 'string',
            requiresArg: true,
            describe: 'Such as 30m, 12h or 7d; "off" also empties the archive',
            coerce: toSeconds,
          },
          yes: repairOptions.yes,
        }),
      ({ queue: name, retention, yes, json }) =>
        withDatabases({ queue: name }, async ({ databases, findQueue, actor }) => {
          const queue = await findQueue(name);
          if (retention !== undefined) {
            const before = await readArchiveStatus(databases, queue);
            if (retention < before.retentionSeconds && !yes) {
              const which = retention === 0 ? '' : ` older than ${duration(retention)}`;
              await confirmLosses(
                `Permanently delete all archived messages of ${name}${which}?`,
                () => lossesOfArchiveRetention(databases, queue, retention),
              );
            }
            await queue.home.store.setArchiveRetention(queue, retention, actor);
          }
          const status = await readArchiveStatus(databases, queue);
          report(json, status, describeArchive(name, status));
        }),
    )
    .command(
      'replay <queue>',
      'Send the archived messages that match a search again',
      (options) => options.positional('queue', queueName).options(repairOptions),
      async (options) => {
        const filter = filterOf(options);
        if (!hasConditions(filter)) {
          throw new CommandError(
            'Select messages with --search, --id or another filter. To replay all of them, use --state archived.',
          );
        }
        await repairMatches({ action: 'replay', filter }, options);
      },
    );
}

function toSeconds(value: string): number {
  const seconds = value === 'off' ? 0 : parseDuration(value);
  if (seconds === undefined) {
    throw invalidValue(
      '--retention must be "off" or a whole number with a unit: 90s, 30m, 12h or 7d.',
      value,
    );
  }
  return seconds;
}

function describeArchive(name: string, status: ArchiveStatus): string {
  if (status.retentionSeconds === 0) {
    return `The archive of ${name} is off. Turn it on with --retention 7d.`;
  }
  const timings = Object.entries({
    waiting: status.waitingSeconds,
    processing: status.processingSeconds,
  }).flatMap(([label, times]) =>
    times ? [[label, ...[times.p50, times.p95, times.p99].map((time) => time.toFixed(3))]] : [],
  );
  return [
    `Retention: ${duration(status.retentionSeconds)}`,
    `Messages:  ${status.messageCount}`,
    `Size:      ${(status.sizeBytes / 2 ** 20).toFixed(1)} MiB`,
    ...status.elsewhere.map(
      ({ database, messageCount }) =>
        `The database ${database} has ${messageCount} more from before the queue moved.`,
    ),
    ...(timings.length > 0 ? ['', table(['seconds', 'p50', 'p95', 'p99'], timings)] : []),
  ].join('\n');
}
