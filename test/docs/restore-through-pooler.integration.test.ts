import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { beforeAll, describe, expect, it } from 'vitest';
import { temporaryDirectory } from '../server/embedded/temporary-directory.ts';
import {
  findPrograms,
  reasonAgainstReplica,
  startReplicatedPostgres,
} from '../sql/reporting/replicated-postgres.ts';
import type { TestDatabase } from '../support/database.ts';
import { program, usePgBouncer } from '../support/pgbouncer-process.ts';
import { prerequisite } from '../support/prerequisites.ts';
import { isRunnable } from '../support/programs.ts';

const page = readFileSync(new URL('../../docs/operations/backup.md', import.meta.url), 'utf8');
const procedures = [...page.matchAll(/```sh\n(.*?)```/gs)].map(([, commands = '']) => commands);
const canRun =
  prerequisite('PgBouncer', isRunnable(program, '--version')) &&
  prerequisite('the PostgreSQL server package', reasonAgainstReplica() === undefined);

describe.skipIf(!canRun)('Behind PgBouncer in transaction mode', () => {
  // The embedded PostgreSQL has no pg_dump, so this uses the installed one with its own programs.
  const server = { url: '' };
  beforeAll(async () => {
    const { primaryUrl, stop } = await startReplicatedPostgres();
    server.url = primaryUrl;
    return stop;
  });
  const bouncer = usePgBouncer(server as TestDatabase, 1);

  it.for([...procedures.entries()])(
    'restore %i of the manual leaves no setting behind',
    async ([index, commands]) => {
      const urlOf = (url: string, name: string) => new URL(`/${name}_${index}`, url).href;
      const env = {
        PATH: `${findPrograms()}:${process.env.PATH}`,
        SOURCE_URL: urlOf(server.url, 'source'),
        COPY_URL: urlOf(bouncer.url, 'copy'),
        DATABASE_URL: urlOf(bouncer.url, 'copy'),
      };
      const options = { cwd: await temporaryDirectory(), env, stdio: 'pipe' as const };
      const run = (script: string) => String(execFileSync('sh', ['-ec', script], options));
      run(`psql ${server.url} -c 'create database source_${index}' -c 'create database copy_${index}'
        psql "$SOURCE_URL" -c 'create table orders as select 7 as id'
        pg_dump --format=custom --file=backup.dump "$SOURCE_URL"`);
      if (commands.includes('--data-only')) {
        run(`psql "$COPY_URL" -c 'create table orders (id integer)'`);
      }
      const readSettings = () =>
        run(`psql "$COPY_URL" -Atc 'select name, setting from pg_settings'`);
      const before = readSettings();

      run(commands);
      expect(readSettings()).toBe(before);
      expect(run(`psql "$COPY_URL" -Atc 'table orders'`)).toBe('7\n');
    },
  );
});
