import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { migrate } from '../../src/migrator/migrate.ts';
import { explainMissingPrivilege } from '../../src/migrator/privileges/missing-privilege.ts';
import { useDatabase } from '../support/database.ts';
import { makeRelease } from '../upgrades/made-up-release.ts';

const { url: superuserUrl, pool } = useDatabase({ isMigrated: false });
const databaseName = new URL(superuserUrl).pathname.slice(1);
const owner = `trunkline_test_owner_${process.pid}`;
const ownerUrl = Object.assign(new URL(superuserUrl), { username: owner, password: 'secret' }).href;

beforeAll(async () => {
  await pool.query(
    `create role ${owner} login password 'secret'; grant create on database ${databaseName} to ${owner}`,
  );
  await migrate(ownerUrl);
});
afterAll(() => pool.query(`drop owned by ${owner} cascade; drop role ${owner}`));

/** Forces row-level security on a table for one test, which is undone as the error advises. */
async function force(table: string, policy?: string): Promise<void> {
  await pool.query(
    `alter table trunkline.${table} enable row level security, force row level security;
    ${policy === undefined ? '' : `create policy test on trunkline.${table} using (${policy})`}`,
  );
  onTestFinished(async () => {
    await pool.query(
      `alter table trunkline.${table} no force row level security, disable row level security;
      drop policy if exists test on trunkline.${table}`,
    );
  });
}

it('names row-level security when it hides the bookkeeping', async () => {
  await force('schema_migrations');
  await force('queues');
  await expect(migrate(ownerUrl)).rejects.toMatchObject({
    name: 'MigrationError',
    message: expect.stringMatching(
      /^Row-level security hides .*: queues, schema_migrations\. .*no force/,
    ),
  });
});

it('warns of other hidden tables, and runs no migration that would miss their rows', async () => {
  await force('queues');
  const messages: string[] = [];
  await migrate(ownerUrl, (message) => messages.push(message));
  expect(messages[0]).toMatch(/^Row-level security hides .*: queues\./);
  const release = await makeRelease({ version: '99.0.0' }, (files) =>
    files.write('9001_note.sql', 'alter table trunkline.queues add column note text;'),
  );
  // A superuser sees every row, but migrates as the owner.
  await expect(migrate(superuserUrl, undefined, { release })).rejects.toThrow(
    /^Row-level security hides/,
  );
});

it('names row-level security when a policy rejects a row', async () => {
  await force('settings', 'false');
  expect(await migrate(ownerUrl).catch(explainMissingPrivilege)).toMatch(
    /^Row-level security restricts .*"settings"/,
  );
});

it('accepts a policy that admits every row', async () => {
  await force('settings', 'true');
  const messages: string[] = [];
  await migrate(ownerUrl, (message) => messages.push(message));
  expect(messages.join()).not.toContain('Row-level security');
});
