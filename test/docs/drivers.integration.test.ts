import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { describe, expect, it } from 'vitest';
import { useDatabase } from '../support/database.ts';
import { prerequisite } from '../support/prerequisites.ts';
import { startProgram } from '../support/programs.ts';
import { pythonWith } from '../support/python.ts';
import { exampleOf, page, setup } from './drivers-page.ts';

/** Runs the examples of the guide with each installed driver. */

/** The guide has psycopg's program in full, and an excerpt of each one in `drivers/`. */
function programOf(driver: string, command: string | undefined): string {
  const file = `${driver.toLowerCase()}.${command === 'node' ? 'mjs' : 'py'}`;
  return driver === 'psycopg'
    ? exampleOf(driver)
    : readFileSync(resolve(import.meta.dirname, 'drivers', file), 'utf8');
}

const inPython: [driver: string, modules: string][] = [
  ['psycopg', 'psycopg'],
  ['asyncpg', 'asyncpg'],
  ['SQLAlchemy', 'sqlalchemy, psycopg2'],
  ['Django', 'django, psycopg2'],
];

interface Runnable {
  driver: string;
  command: string | undefined;
  /** In front of the program. */
  flags: readonly string[];
}

const runnable: Runnable[] = [
  ...['Knex', 'Drizzle', 'postgres.js'].map((driver) => ({
    driver,
    command: 'node',
    flags: ['--input-type=module', '--eval'],
  })),
  ...inPython.map(([driver, modules]) => ({ driver, command: pythonWith(modules), flags: ['-c'] })),
];

describe.each(runnable)('The program for $driver', ({ driver, command, flags }) => {
  const database = useDatabase();
  const isInstalled = prerequisite(driver, command !== undefined);

  it('contains the example of the guide', () => {
    const squeeze = (code: string): string => code.replaceAll(/\s/g, '');
    expect(squeeze(programOf(driver, command))).toContain(squeeze(exampleOf(driver)));
  });

  it.runIf(isInstalled)('sends, acknowledges and shows an error', async () => {
    await database.pool.query(setup);
    const program = startProgram(command ?? '', [...flags, programOf(driver, command)], {
      databaseUrl: database.url,
    });
    const exitCode = await program.ended;
    expect({ exitCode, output: program.output() }).toEqual({
      exitCode: 0,
      output: expect.stringMatching(/^acknowledged \{"order": ?1\}\nTQ001\n$/),
    });
    const { rows } = await database.pool.query(
      `select customer, (select count(*)::integer from trunkline.messages) as messages
      from orders`,
    );
    expect(rows).toEqual([{ customer: 'Ada', messages: 0 }]);
  });
});

it('says of every driver how its program was run', () => {
  const drivers = [...page.matchAll(/^## (.+)$/gm)].map(([, driver]) => driver ?? '');
  const [, inTests = '', elsewhere = ''] =
    /^\| Run by the test suite \| (.*) \|\n\| Not run .*? \| (.*) \|$/m.exec(page) ?? [];
  const named = (text: string) => drivers.filter((driver) => text.includes(driver));
  const inLongTests = ['pgx', 'JDBC', 'jOOQ'];
  expect(named(inTests).sort()).toEqual(
    [...runnable.map(({ driver }) => driver), ...inLongTests].sort(),
  );
  expect([...named(inTests), ...named(elsewhere)].sort()).toEqual(drivers.sort());
});
