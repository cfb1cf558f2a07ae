import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import type { QueryResult } from 'pg';
import { beforeAll, expect, it } from 'vitest';
import { useDatabase } from '../support/database.ts';
import { openSession, openSessionAs } from '../support/sessions.ts';
import { useGuideFiles } from './guide-files.ts';

/** Runs the guide's setup and queries, and compares each result with the table below its query. */

const database = useDatabase();
const { pool } = database;
const { run } = useGuideFiles(['guides/reporting.md'], 0);

const guide = await readFile(
  resolve(import.meta.dirname, '../../docs/guides/reporting.md'),
  'utf8',
);
const examples = [...guide.matchAll(/^```sql\n(.*?)^```\n\n((?:\|[^\n]*\n)*)/gms)].map(
  ([, code = '', table = '']) => ({ code, table }),
);

const setup = examples.filter(({ table }) => table === '');
const queries = examples.filter(({ table }) => table !== '');

beforeAll(async () => {
  // As in psql, each statement commits by itself.
  for (const statement of setup.flatMap(({ code }) => code.split(';\n'))) {
    await pool.query(statement);
  }
});

const asText = { getTypeParser: () => String };
const duration = /^\d\d:\d\d:\d\d(\.\d+)?$/;

function expectTable({ fields, rows }: QueryResult, table: string): void {
  const [names, _rule, ...shown] = table
    .trim()
    .split('\n')
    .map((line) =>
      line
        .split('|')
        .slice(1, -1)
        .map((cell) => cell.trim())
        .map((cell) => (duration.test(cell) ? expect.stringMatching(duration) : cell)),
    );
  expect(fields.map(({ name }) => name)).toEqual(names);
  expect(rows.map((row) => Object.values(row))).toEqual(shown);
}

it('gives the answers that the guide shows, and needs only the privileges that it names', async () => {
  const owner = await openSession(database);
  const reporter = await openSessionAs(database, 'trunkline_report');
  for (const { code, table } of queries) {
    const session = /message_status|dead_letter_reasons/.test(code) ? owner : reporter;
    expectTable(await session.query({ text: code, types: asText }), table);
  }
  expect(queries).toHaveLength(4);
});

it('finds the dead letter by its contents', async () => {
  expect(await run('search.mts', { DATABASE_URL: database.url })).toEqual({
    stdout: 'export-1.csv is in exports-dead: Disk full\n',
    stderr: '',
  });
});
