import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { Client, type QueryResult } from 'pg';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { builtInRoles } from '../../src/migrator/privileges/roles.ts';
import { hasCitus, useDatabase } from '../support/database.ts';
import { prerequisite } from '../support/prerequisites.ts';
import { startProgram } from '../support/programs.ts';
import { pythonWith } from '../support/python.ts';
import { openServer } from '../support/server.ts';

/** Follows a newcomer from the first migration to a report, without a superuser. */

const database = useDatabase({ isMigrated: false });
const databaseName = new URL(database.url).pathname.slice(1);
const python = pythonWith('psycopg, boto3');

const read = (path: string): string =>
  readFileSync(resolve(import.meta.dirname, '../..', path), 'utf8');
const blocksOf = (page: string): string[] =>
  [...read(page).matchAll(/^```(?:sql|python)\n(.*?)^```$/gms)].map(([, code = '']) => code);

const [firstMigration = ''] = blocksOf('docs/reference/privileges.md');
const [secondMigration = '', send = '', consume = '', report = ''] = blocksOf(
  'docs/guides/python-application.md',
);

// Roles belong to the whole cluster, so their names get a random prefix.
const prefix = `trunkline_test_${randomUUID().slice(0, 8)}_`;
const roles = ['app', 'reporting', 'trunkline', 'administrator'].map((role) => prefix + role);

const withTestNames = (code: string): string =>
  code
    .replaceAll(/\b(app|reporting|trunkline)\b(?![.:])/g, `${prefix}$1`)
    .replaceAll(/\bshop\b/g, databaseName);

function urlOf(role: string): string {
  const url = new URL(database.url);
  url.username = prefix + role;
  url.password = 'secret';
  return url.href;
}

async function queryAs(role: string, statement: string): Promise<QueryResult> {
  const client = new Client({ connectionString: urlOf(role) });
  await client.connect();
  return await client.query(statement).finally(() => client.end());
}

beforeAll(async () => {
  await database.pool.query(`
    create role ${prefix}administrator login createrole password 'secret';
    alter database ${databaseName} owner to ${prefix}administrator;
    grant trunkline_report to ${prefix}administrator with admin option`);
});

afterAll(async () => {
  const { rows } = await database.pool.query<{ name: string }>(
    'select name from unnest($1::text[]) as name where to_regrole(name) is not null',
    [roles],
  );
  const names = rows.map(({ name }) => name);
  await database.pool.query(`
    alter database ${databaseName} owner to current_user;
    drop owned by ${names} cascade;
    drop role ${names}`);
});

it.skipIf(hasCitus)(
  'sets up the owner, the application and the reports in one migration',
  async () => {
    // As the page says, the built-in roles are left out because the cluster has them.
    const existing = builtInRoles.map((role) => `create role ${role};\n`).join('');
    expect(firstMigration).toContain(existing);
    await queryAs(
      'administrator',
      withTestNames(firstMigration.replace(existing, '')).replace('\\ir trunkline.sql', () =>
        read('dist/trunkline.sql'),
      ),
    );
    await queryAs('administrator', withTestNames(secondMigration));

    const owners = await database.pool.query(`
    select relowner::regrole::text as name from pg_class where relnamespace = 'trunkline'::regnamespace
    union select proowner::regrole::text from pg_proc where pronamespace = 'trunkline'::regnamespace`);
    expect(owners.rows).toEqual([{ name: `${prefix}trunkline` }]);

    await queryAs('app', `select from trunkline.receive_message('transfers.fifo')`);
    expect((await queryAs('reporting', 'select from trunkline.queue_backlog')).rowCount).toBe(2);
    await expect(
      queryAs('reporting', `select from trunkline.message_peek('transfers.fifo')`),
    ).rejects.toMatchObject({ code: '42501' });
  },
);

it.runIf(!hasCitus && prerequisite('psycopg and boto3', python !== undefined))(
  'sends from a trigger, consumes with boto3 and reports on the objective',
  async () => {
    const start = (code: string) =>
      startProgram(python ?? '', ['-u', '-c', code], {
        environment: { AWS_EC2_METADATA_DISABLED: 'true' },
      });
    const sender = start(send.replace('postgresql://app:secret@localhost/shop', urlOf('app')));
    expect(await sender.ended, sender.output()).toBe(0);

    const server = await openServer(urlOf('trunkline'));
    onTestFinished(() => server.close());
    const consumer = start(consume.replace('http://127.0.0.1:9324', server.url));
    await expect
      .poll(async () => (await queryAs('reporting', report)).rows, { timeout: 90_000 })
      .toEqual([{ on_time: '3', late: '0', failed: '0', overdue: '0', percent: '100' }]);
    expect(consumer.output().match(/^Account 7 .*/gm)).toEqual([
      'Account 7 books 1000',
      'Account 7 books -500',
    ]);
  },
  120_000,
);
