import { randomUUID } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import * as fc from 'fast-check';
import { escapeIdentifier } from 'pg';
import { beforeAll, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { runLength } from '../../support/run-length.ts';
import { openSession, openSessionAs } from '../../support/sessions.ts';
import { temporaryRole } from './temporary-role.ts';

/** The views of contents require `peek` of `current_user`, as well as of the session's role. */

const database = useDatabase();
const { pool } = database;

const accounts = ['000000000000', '111111111111'];

beforeAll(async () => {
  for (const account of accounts) {
    await pool.query(`set local trunkline.account_id = '${account}';
      select trunkline.create_queue(name) from unnest('{a,a_b,a-b,Ab,ab,b}'::text[]) as name;
      select trunkline.create_queue('ab.fifo', '{"FifoQueue": true}')`);
  }
  // Each job has one message that waits, one that is done and one that has failed.
  for (const job of ['exports', 'payroll']) {
    await pool.query(`
      select trunkline.create_queue('${job}-dead');
      select trunkline.create_queue('${job}',
        '{"RedrivePolicy": {"deadLetterTargetArn": "${job}-dead", "maxReceiveCount": 2}}');
      select trunkline.set_archive_retention('${job}', 3600);
      update trunkline.queues set declared_limits = '{"archiveRetentionSeconds": 3600}' where name = '${job}';
      select trunkline.send('${job}', 'body') from generate_series(1, 3)`);
    await pool.query(`
      select trunkline.delete_message('${job}', receipt_handle) from trunkline.receive_message('${job}');
      select trunkline.dead_letter_message('${job}', receipt_handle, 'Disk full') from trunkline.receive_message('${job}')`);
  }
});

/** Returns a role that may peek these patterns, and that has a schema of its own name. */
async function createAnalyst(...patterns: string[]): Promise<string> {
  const role = await temporaryRole(pool);
  await pool.query(`create schema authorization ${role}; grant usage on schema ${role} to public`);
  await pool.query(
    `select trunkline.grant_queues($1, pattern, '{peek}') from unnest($2::text[]) as pattern`,
    [role, patterns],
  );
  return role;
}

it.each([
  ['queue_messages', 'queue_name', 'exports*', ['exports', 'exports-dead']],
  ['archived_messages', 'queue_name', 'exports*', ['exports']],
  ['dead_letter_reasons', 'queue_name', 'exports*', ['exports-dead']],
  ['job_overview', 'job_name', 'exports*', ['exports', 'exports', 'exports']],
  ['job_overview', 'phase', 'exports', ['done', 'queued']],
])(
  "keeps a superuser's refresh of %s (%s) to the owner's queues",
  async (view, column, pattern, expected) => {
    const analyst = await createAnalyst(pattern);
    const session = await openSessionAs(database, analyst);
    const read = async () =>
      (await session.query(`select array_agg(name order by name) as names from ${analyst}.copy`))
        .rows[0].names;
    await session.query(
      `create materialized view ${analyst}.copy as select ${column} as name from trunkline.${view}`,
    );
    expect(await read()).toEqual(expected);
    await pool.query(`refresh materialized view ${analyst}.copy`);
    expect(await read()).toEqual(expected);
  },
);

it('shows a security definer function the queues that both its owner and its caller may peek', async () => {
  const owner = await createAnalyst('exports*');
  const caller = await createAnalyst('*-dead');
  await pool.query(`
    create function ${owner}.names() returns setof text language sql security definer
      as 'select queue_name from trunkline.queue_messages';
    alter function ${owner}.names owner to ${owner}`);
  const session = await openSessionAs(database, caller);
  expect((await session.query(`select ${owner}.names()`)).rows).toEqual([
    { names: 'exports-dead' },
  ]);
});

it.each(['superuser', 'nosuperuser'])(
  'lets the owner of the other views read the rule after a %s administrator has installed it',
  async (attribute) => {
    const [owner, administrator] = [await temporaryRole(pool), await temporaryRole(pool)];
    const file = new URL('../../../migrations/views/allowed_queues.sql', import.meta.url);
    const session = await openSession(database);
    await session.query(`begin;
      alter role ${administrator} ${attribute};
      grant ${owner} to ${administrator};
      grant select on trunkline.queues, trunkline.settings, trunkline.queue_grants, trunkline.initialized_roles to ${owner};
      alter view trunkline._peekable_queues owner to ${owner};
      alter view trunkline._allowed_queues owner to ${administrator};
      alter schema trunkline owner to ${administrator};
      set local role ${administrator};
      ${await readFile(file, 'utf8')};
      reset role`);
    const { rows } = await session
      .query('select from trunkline.queue_messages')
      .finally(() => session.query('rollback'));
    expect(rows).toHaveLength(4);
  },
);

it('applies the same rule to current_user as _may_peek applies to the session', async () => {
  // Two of the names differ only in case, and one needs quotes.
  const prefix = `trunkline_test_${randomUUID().slice(0, 8)}`;
  const roles = ['a', 'A', 'b c', 'd'].map((suffix) => `${prefix}_${suffix}`);
  const schemaOwner = `${prefix}_owner`;
  const role = fc.constantFrom(...roles);
  const grant = fc.tuple(
    fc.oneof({ weight: 8, arbitrary: role }, fc.constant(`${prefix}_dropped`)),
    fc.constantFrom(...accounts),
    fc.constantFrom('*', 'a', 'a*', '*b', 'a_b', 'A*', 'a*.fifo', '0*', '*-*'),
    ...Array.from({ length: 5 }, () => fc.boolean()),
  );
  // A grant locks its role, so an example uses only one of those that other tests share.
  const sharedRole = fc.constantFrom(
    'pg_read_all_data',
    ...['messages', 'admin', 'report', 'app'].map((name) => `trunkline_${name}`),
  );
  const session = await openSession(database);
  const counts = new Set<number>();

  async function compare(reader: string): Promise<void> {
    const names = `array_agg(account_id || '/' || name order by id)`;
    await session.query(`alter function public.peekable owner to ${reader}`);
    const actual = await session.query(`select ${names} as names from public.peekable()`);
    await session.query(`set local role ${reader}`);
    const expected = await session.query(
      `select ${names} as names from trunkline._peekable_queues`,
    );
    await session.query('reset role');
    expect(actual.rows).toEqual(expected.rows);
    counts.add(actual.rows[0].names?.length ?? 0);
  }

  const property = fc.property(
    fc.array(grant, { minLength: 2, maxLength: 10 }),
    fc.array(fc.tuple(role, fc.constantFrom(...roles, schemaOwner)), { maxLength: 4 }),
    fc.tuple(role, sharedRole),
    fc.constantFrom(...accounts),
    fc.boolean(),
    async (grants, memberships, shared, account, hasAppRole) => {
      await session.query('savepoint example');
      try {
        await session.query('update trunkline.settings set account_id = $1, has_app_role = $2', [
          account,
          hasAppRole,
        ]);
        for (const values of grants) {
          await session.query(
            `insert into trunkline.queue_grants (
              role_name, account_id, queue_name_pattern, may_send, may_receive, may_peek, may_manage, may_send_indirect
            )
            values ($1, $2, $3, $4, $5, $6, $7, $8)
            on conflict do nothing`,
            values,
          );
        }
        if (shared[1] === 'trunkline_app') {
          await session.query(`do $$ begin
            create role trunkline_app;
          exception when duplicate_object or unique_violation then
          end $$`);
        }
        for (const [member, group] of [...memberships, shared]) {
          await session.query(`do $$ begin
            grant ${escapeIdentifier(group)} to ${escapeIdentifier(member)};
          exception when invalid_grant_operation then
          end $$`);
        }
        for (const reader of roles) {
          await compare(escapeIdentifier(reader));
        }
      } finally {
        await session.query('rollback to example');
      }
    },
  );

  // Roles belong to the whole cluster, so none is ever committed.
  await session.query('begin');
  for (const [index, name] of roles.entries()) {
    await session.query(`create role ${escapeIdentifier(name)} ${index < 3 ? '' : 'noinherit'}`);
  }
  // The session is a superuser's, so only the rule for current_user limits what the function returns.
  await session.query(`
    create role ${schemaOwner};
    alter function trunkline._may_peek owner to ${schemaOwner};
    grant usage on schema trunkline to public;
    grant execute on all functions in schema trunkline to public;
    grant select on trunkline._peekable_queues, trunkline.settings, trunkline.queue_grants, trunkline.initialized_roles to public;
    create function public.peekable() returns setof trunkline._peekable_queues language sql security definer
      as 'select * from trunkline._peekable_queues'`);
  await fc.assert(property, {
    numRuns: runLength({ quick: 100, full: 1_000 }),
    endOnFailure: true,
  });
  await session.query('rollback');
  // Some readers saw no queue, some a few, and some all of them.
  expect([...counts]).toEqual(expect.arrayContaining([0, 1, 18]));
}, 600_000);
