import { readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { expect, it } from 'vitest';

const root = resolve(import.meta.dirname, '../..');

/** These come from PostgreSQL, PgBouncer or Node.js. */
const foreignMessages = [
  'schema "trunkline" does not exist',
  'permission denied for schema trunkline',
  'permission denied for function …',
  'permission denied for view …',
  'permission denied for table schema_migrations',
  'role "trunkline_report" does not exist',
  'function trunkline.… does not exist',
  'current transaction is aborted',
  'deadlock detected',
  'canceling statement due to lock timeout',
  'could not serialize access',
  'because it has pending trigger events',
  "Unhandled 'error' event",
  'terminating connection due to administrator command',
  'Connection terminated unexpectedly',
  'the database system is …',
  'too many clients already',
  'in a read-only transaction',
  'unsupported startup parameter',
  'prepared statement … already exists',
  'prepared statement … does not exist',
];

/** The lines of the product that are not comments. */
function readSourceLines(): string[] {
  return ['src', 'migrations/functions']
    .flatMap((folder) =>
      readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })
        .filter((file) => /\.(ts|sql)$/.test(file))
        .flatMap((file) => readFileSync(join(root, folder, file), 'utf8').split('\n')),
    )
    .filter((line) => !/^\s*(\/\/|\/?\*|--)/.test(line));
}

/** The code spans in the first column of the page's tables, without the error codes in parentheses. */
function readQuotations(): string[] {
  const page = readFileSync(join(root, 'docs/operations/troubleshooting.md'), 'utf8');
  return [...page.matchAll(/^\| (`.*?) \|/gm)].flatMap(([, cell = '']) =>
    [...cell.replace(/ \(`.*?`\)/g, '').matchAll(/`(.+?)`/g)].map(([, text = '']) => text),
  );
}

it('quotes only messages that the source still has', () => {
  const lines = readSourceLines();
  const quotations = readQuotations();
  expect(quotations).toEqual(expect.arrayContaining(foreignMessages));

  const outdated = quotations
    .filter((text) => !foreignMessages.includes(text))
    .filter((text) => !lines.some((line) => text.split('…').every((part) => line.includes(part))));
  expect(outdated).toEqual([]);
});
