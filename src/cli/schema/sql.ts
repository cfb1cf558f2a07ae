import type { Argv } from 'yargs';
import { thisRelease } from '../../migrator/release.ts';
import { buildScript } from '../../migrator/script/script.ts';
import { buildIndexScript } from '../../migrator/script/script-indexes.ts';
import { CommandError } from '../command-error.ts';
import { report } from '../terminal/output.ts';

async function buildSql(from: string | undefined, isIndexesOnly: boolean): Promise<string> {
  if (!isIndexesOnly) {
    return await buildScript(thisRelease, from);
  }
  if (from === undefined) {
    throw new CommandError('--indexes needs --from with the installed version.');
  }
  return await buildIndexScript(thisRelease, from);
}

export function sqlCommand(parser: Argv<{ json: boolean }>): Argv<{ json: boolean }> {
  return parser.command(
    'sql',
    'Print a SQL script that installs or upgrades the schema; needs no database',
    (command) =>
      command
        .option('from', {
          type: 'string',
          requiresArg: true,
          describe: 'Print only what an upgrade from this version needs',
        })
        .option('indexes', {
          type: 'boolean',
          describe:
            "Print the optional step that builds the upgrade's indexes first, without blocking",
        }),
    async ({ json, from, indexes }) => {
      const sql = await buildSql(from, indexes === true);
      report(json === true, { sql }, sql);
    },
  );
}
