import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { type QueryResult, types } from 'pg';
import { expect, it } from 'vitest';
import { age } from '../sql/reporting/age.ts';
import { useDatabase } from '../support/database.ts';
import { openSession, openSessionAs } from '../support/sessions.ts';

/** Runs the guide from top to bottom, and compares each query's result with the table below it. */

const database = useDatabase();
const { pool } = database;
const { INTERVAL, TIMESTAMPTZ } = types.builtins;

const guide = await readFile(
  resolve(import.meta.dirname, '../../docs/guides/reporting.md'),
  'utf8',
);
const examples = [...guide.matchAll(/^```sql\n(.*?)^```\n\n((?:\|[^\n]*\n)*)/gms)].map(
  ([, code = '', table = '']) => ({ code, table }),
);

function expectTable({ fields, rows }: QueryResult, table: string, login: string): void {
  const [names, _rule, ...shown] = table
    .trim()
    .split('\n')
    .map((line) =>
      line
        .split('|')
        .slice(1, -1)
        .map((cell) => cell.trim()),
    );
  expect(fields.map(({ name }) => name)).toEqual(names);
  // Times differ in each run, so only their presence is compared.
  const isTime = (column: number) =>
    [INTERVAL, TIMESTAMPTZ].includes(fields[column]?.dataTypeID ?? 0);
  const normalize = (cells: unknown[]) =>
    cells.map((cell, column) => (cell && isTime(column) ? 'a time' : String(cell ?? '')));
  expect(rows.map((row) => normalize(Object.values(row)))).toEqual(
    shown.map((cells) => normalize(cells.map((cell) => (cell === 'app' ? login : cell)))),
  );
}

it('gives the answers that the guide shows, and needs only the privileges that it names', async () => {
  const owner = await openSession(database);
  const reporter = await openSessionAs(database, 'trunkline_report');
  const login = (await owner.query('select session_user::text as name')).rows[0].name;
  const [setup, traffic, ...questions] = examples;
  await owner.query(setup?.code ?? '');
  // The statements run one by one, as in psql.
  for (const statement of traffic?.code.split(';\n') ?? []) {
    await owner.query(statement);
  }
  await age(pool, 'exports', '2 minutes');
  await pool.query('call trunkline.run_maintenance()');

  for (const { code, table } of questions) {
    const session = /message_status|dead_letter_reasons|archived_messages|purge_queue/.test(code)
      ? owner
      : reporter;
    const [result] = [await session.query(code)].flat().slice(-1);
    expectTable(result as QueryResult, table, login);
  }
  expect(questions).toHaveLength(9);
});
