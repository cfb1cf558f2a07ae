import { existsSync, globSync } from 'node:fs';
import { cp, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { temporaryDirectory } from '../server/embedded/temporary-directory.ts';
import { useDatabase } from '../support/database.ts';
import { program as pgBouncer, usePgBouncer } from '../support/pgbouncer-process.ts';
import { prerequisite } from '../support/prerequisites.ts';
import { isRunnable, startProgram } from '../support/programs.ts';
import { toolsDirectory } from '../support/tools.ts';
import { exampleOf, setup } from './drivers-page.ts';

const jars = join(toolsDirectory, 'driver-jars');
const classPath = ['-cp', join(jars, '*')];
const hasGo = prerequisite('Go', isRunnable('go', 'version'));
const hasJooq = prerequisite('pgJDBC and jOOQ', existsSync(jars));
const hasPgBouncer = prerequisite('PgBouncer', isRunnable(pgBouncer, '--version'));
const timeout = 600_000;

const database = useDatabase();

beforeAll(() => database.pool.query(setup));
beforeEach(() => database.pool.query('truncate orders restart identity'));

function jdbcUrl(): string {
  const { host, pathname, username, password } = new URL(database.url);
  return `jdbc:postgresql://${host}${pathname}?user=${username}&password=${password}`;
}

/** Returns what a program printed, after checking that it succeeded. */
async function run(
  [command, ...words]: [string, ...string[]],
  options: { cwd: string; databaseUrl?: string },
): Promise<string> {
  const program = startProgram(command, words, options);
  expect(await program.ended, program.output()).toBe(0);
  return program.output();
}

/**
 * Runs a program of `drivers/` with the manual's example in it. Each program stores an order and sends its message in
 * one transaction for each customer. Mallory's transaction then fails, and the program prints the SQLSTATE.
 */
async function expectTransactionalSends(
  driver: string,
  command: [string, ...string[]],
  file: string,
  databaseUrl: string,
): Promise<void> {
  const cwd = await temporaryDirectory();
  await cp(join(import.meta.dirname, 'drivers'), cwd, { recursive: true });
  const source = await readFile(join(cwd, file), 'utf8');
  await writeFile(
    join(cwd, file),
    source.replace('// EXAMPLE', () => exampleOf(driver)),
  );

  const output = await run([...command, file, 'Ada', 'Mallory', 'Grace'], { cwd, databaseUrl });

  expect(output).toBe('TQ001\n');
  const { rows } = await database.pool.query(
    `select body, trunkline.delete_message('orders', receipt_handle)
    from trunkline.receive_message('orders', 10)
    order by body`,
  );
  expect(rows.map(({ body }) => JSON.parse(body))).toEqual([{ order: 1 }, { order: 3 }]);
}

describe.runIf(hasGo)('pgx', { timeout }, () => {
  const expectSendsThrough = (url: string): Promise<void> =>
    expectTransactionalSends('pgx', ['go', 'run'], 'pgx.go', url);

  it('sends in a transaction', () => expectSendsThrough(database.url));

  describe.runIf(hasPgBouncer)('behind PgBouncer', () => {
    const bouncer = usePgBouncer(database);

    it.for(['exec', 'simple_protocol', 'cache_describe'])('sends in the mode %s', (mode) => {
      const url = new URL(bouncer.url);
      url.searchParams.set('default_query_exec_mode', mode);
      return expectSendsThrough(url.href);
    });
  });
});

describe.runIf(hasJooq)('Java', { timeout }, () => {
  it.for([
    ['JDBC', 'Jdbc.java'],
    ['jOOQ', 'Jooq.java'],
  ] as const)('sends in a transaction of %s', ([driver, file]) =>
    expectTransactionalSends(driver, ['java', ...classPath], file, jdbcUrl()),
  );

  it("compiles what jOOQ generates with the manual's settings", async () => {
    const cwd = await temporaryDirectory();
    await writeFile(
      join(cwd, 'codegen.xml'),
      `<configuration>
        <jdbc><url><![CDATA[${jdbcUrl()}]]></url></jdbc>
        <generator>
          ${exampleOf('jOOQ', 'xml')}
          <target><packageName>db</packageName><directory>.</directory></target>
        </generator>
      </configuration>`,
    );

    await run(['java', ...classPath, 'org.jooq.codegen.GenerationTool', 'codegen.xml'], { cwd });

    const sources = globSync('db/**/*.java', { cwd });
    expect(sources).toContain('db/public_/tables/Orders.java');
    expect(sources).toContain('db/trunkline/tables/QueueBacklog.java');
    await run(['javac', ...classPath, '-d', 'classes', ...sources], { cwd });
  });
});
