import type { Argv } from 'yargs';
import { isProblem } from '../../admin/doctor/examine.ts';
import type { Finding } from '../../admin/doctor/finding.ts';
import {
  type Examination,
  examineOne,
  joinFindings,
} from '../../admin/doctor/several-databases.ts';
import { readConfig } from '../../config/config.ts';
import { ConfigError } from '../../config/setting-values.ts';
import { requireDistinctDatabases } from '../../engine/routing/require-distinct.ts';
import { withEachDatabase } from '../command-database.ts';
import { explain } from '../command-error.ts';
import { host } from '../terminal/host.ts';
import { report, styled } from '../terminal/output.ts';

/** The command that says what is wrong. */
export function doctorCommand(parser: Argv<{ json: boolean }>) {
  return parser.command(
    'doctor',
    'Say what is wrong with the database, and what to do',
    (options) => options,
    async ({ json }) => {
      const whyNot = (error: unknown, name?: string): Examination => ({
        name,
        findings: [{ level: 'problem', about: 'connection', text: explain(error) }],
      });
      const examinations = await rejectRepeatedDatabases()
        .then(() => withEachDatabase((database) => examineOne(database.name, database), whyNot))
        .catch((error: unknown) => [whyNot(error)]);
      const findings = joinFindings(examinations).map(({ list, ...finding }) => finding);
      report(json, findings, findings.map(toLine).join('\n'));
      host().exitCode = findings.some(isProblem) ? 1 : 0;
    },
  );
}

/** The queues of a database that is listed twice would look like duplicates to delete. */
async function rejectRepeatedDatabases(): Promise<void> {
  await requireDistinctDatabases(readConfig(host().env).databases ?? []).catch((error: unknown) => {
    // Other failures are reported per database.
    if (error instanceof ConfigError) {
      throw error;
    }
  });
}

const styles = { ok: 'green', notice: 'yellow', problem: 'red' } as const;

function toLine({ level, about, text }: Finding): string {
  return `${styled(styles[level], level.padEnd('problem'.length))}  ${about}: ${text}`;
}
