import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import type { QueryResult } from 'pg';
import { expect, it } from 'vitest';
import { age } from '../sql/reporting/age.ts';
import { useDatabase } from '../support/database.ts';
import { openSession, openSessionAs } from '../support/sessions.ts';

/** Runs the guide's queries on sample traffic, and compares each result with the table below its query. */

const database = useDatabase();
const { pool } = database;

const guide = await readFile(
  resolve(import.meta.dirname, '../../docs/guides/reporting.md'),
  'utf8',
);
const examples = [...guide.matchAll(/^```sql\n(.*?)^```\n\n((?:\|[^\n]*\n)*)/gms)].map(
  ([, code = '', table = '']) => ({ code, table }),
);

/** Job 1 fails twice and is dead-lettered. Of the next nine, five succeed. */
const traffic = [
  `select trunkline.create_queue('exports-dead')`,
  `select trunkline.create_queue('exports', '{"RedrivePolicy": {"deadLetterTargetArn": "exports-dead", "maxReceiveCount": 2}}')`,
  `select trunkline.set_archive_retention('exports', 86400)`,
  'create table public.export_jobs (id bigint primary key, message_id uuid not null)',
  `insert into public.export_jobs select 1, message_id from trunkline.send_message('exports', '1')`,
  `select trunkline.fail_message('exports', receipt_handle, 'Timeout', 0) from trunkline.receive_message('exports')`,
  `select trunkline.fail_message('exports', receipt_handle, 'Disk full') from trunkline.receive_message('exports')`,
  `insert into public.export_jobs
    select id, message_id from generate_series(2, 10) as id, trunkline.send_message('exports', id::text)`,
  `select trunkline.delete_message('exports', receipt_handle) from trunkline.receive_message('exports', 5)`,
];

function expectTable({ fields, rows }: QueryResult, table: string): void {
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
  expect(rows.map((row) => Object.values(row).map(String))).toEqual(shown);
}

it('gives the answers that the guide shows, and needs only the privileges that it names', async () => {
  const owner = await openSession(database);
  const reporter = await openSessionAs(database, 'trunkline_report');
  for (const statement of traffic) {
    await owner.query(statement);
  }
  await age(pool, 'exports', '2 minutes');
  await pool.query('call trunkline.run_maintenance()');

  for (const { code, table } of examples) {
    const session = /message_status|dead_letter_reasons/.test(code) ? owner : reporter;
    expectTable(await session.query(code), table);
  }
  expect(examples).toHaveLength(3);
});
