import type { Argv } from 'yargs';
import { buildScript } from '../postgres/migrate/script.ts';
import { host } from './host.ts';
import { endWithReader, report } from './output.ts';

export function sqlCommand(parser: Argv<{ json: boolean }>): Argv<{ json: boolean }> {
  return parser.command(
    'sql',
    'Print a SQL script that installs or upgrades the schema; needs no database',
    {},
    async ({ json }) => {
      const sql = await buildScript();
      host().stdout.on('error', endWithReader);
      report(json === true, { sql }, sql);
    },
  );
}
