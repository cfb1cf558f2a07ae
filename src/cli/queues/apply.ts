import type { Argv } from 'yargs';
import { describeChange } from '../../admin/declared-queues/apply.ts';
import { applyQueuesFile } from '../../admin/declared-queues/apply-queues-file.ts';
import { storeConfigEverywhere } from '../../postgres/stores/resolve-config.ts';
import { describeDifferences, readStoredSettings } from '../../postgres/stores/stored-settings.ts';
import { withDatabases } from '../command-database.ts';
import { confirmLosses } from '../terminal/confirm.ts';
import { remark, report } from '../terminal/output.ts';

/** The command that makes queues as a file describes them. */
export function applyCommand(parser: Argv<{ json: boolean }>) {
  return parser.command(
    'apply <file>',
    'Create and change queues, topics and schedules as a file in YAML or JSON says. It deletes none of them',
    (options) =>
      options
        .positional('file', { type: 'string', demandOption: true, describe: 'The file' })
        // Otherwise yargs would turn "-" into an empty string, which the error could not name.
        .requiresArg('file')
        .option('dry-run', {
          type: 'boolean',
          default: false,
          describe: 'Only show what would change',
        })
        .option('yes', {
          type: 'boolean',
          default: false,
          describe: 'Do not ask, even if a lower retention deletes messages',
        }),
    ({ file, 'dry-run': isDryRun, yes, json }) =>
      withDatabases(
        'main',
        async ({ given, connectionString, pool }) => {
          const config = isDryRun
            ? { ...given, ...(await readStoredSettings(pool)) }
            : await storeConfigEverywhere(given, connectionString, remark);
          for (const difference of describeDifferences(config, given)) {
            remark(
              `Would change the stored setting ${difference}. This dry run uses the stored value.`,
            );
          }
          const onLosses = async (
            losses: string[],
            count: () => Promise<string[]>,
          ): Promise<void> =>
            isDryRun
              ? remark(losses.join('\n'))
              : await confirmLosses('Apply the file?', count, losses);
          const changes = await applyQueuesFile(file, config, connectionString, {
            isDryRun,
            warnsOfMaintenance: true,
            overridesLimits: true,
            onLosses: yes && !isDryRun ? undefined : onLosses,
            log: remark,
          });
          const text = changes.map(describeChange).join('\n') || 'The queues are as the file says.';
          report(json, changes, text);
        },
        { waitsForResume: true },
      ),
  );
}
