import { randomUUID } from 'node:crypto';
import * as fc from 'fast-check';
import { type Client, escapeIdentifier } from 'pg';
import { beforeAll, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { runLength } from '../../support/run-length.ts';
import { openSession } from '../../support/sessions.ts';
import { createQueue, deleteMessage, receiveOne, send } from '../../support/sql-api-calls.ts';
import { temporaryRole } from './temporary-role.ts';

/** `_authorize_queue` repeats a part of `_is_granted` as a shortcut, and the two must agree. */

const database = useDatabase();
const { pool } = database;

// Two of the names differ only in case, and one needs quotes.
const prefix = `trunkline_test_${randomUUID().slice(0, 8)}`;
const roles = ['a', 'A', 'b c', 'd'].map((suffix) => `${prefix}_${suffix}`);
const role = fc.constantFrom(...roles);
const accounts = ['000000000000', '111111111111'];

const grant = fc.tuple(
  role,
  fc.constantFrom(...accounts),
  fc.constantFrom('*', 'a', 'a*', '*b', 'a_b', 'A*', 'a*.fifo'),
  ...Array.from({ length: 5 }, () => fc.boolean()),
);
const change = fc.oneof(
  { weight: 4, arbitrary: fc.record({ member: role, group: role }) },
  { weight: 1, arbitrary: fc.record({ member: role, group: fc.constant('trunkline_messages') }) },
  { weight: 2, arbitrary: fc.record({ created: role, inherits: fc.boolean() }) },
  { weight: 1, arbitrary: fc.record({ dropped: role }) },
);
const caller = fc.record({
  login: fc.option(role, { freq: 3 }),
  setRole: fc.option(role, { freq: 3 }),
  account: fc.constantFrom('', ...accounts),
});
type Generated<Source> = Source extends fc.Arbitrary<infer Value> ? Value : never;

beforeAll(async () => {
  // Like the public functions, this one runs with the owner's rights. A refusal must also keep its error.
  await pool.query(`
    create function public.ask(name text, privilege text, out actual text, out expected text)
    language plpgsql security definer as $$
    begin
      begin
        actual := coalesce(trunkline._authorize_queue(name, privilege), trunkline._account_id());
      exception when insufficient_privilege then
        actual := sqlerrm;
      end;
      expected := trunkline._account_id();
      if not trunkline._is_granted(expected, name, privilege) then
        perform trunkline._require_privilege(expected, name, privilege);
      end if;
    exception when insufficient_privilege then
      expected := sqlerrm;
    end $$`);
});

/** Skips a change that names a dropped role, or that would make a role a member of itself. */
async function apply(session: Client, step: Generated<typeof change>): Promise<void> {
  if ('dropped' in step) {
    await session.query(`drop role if exists ${escapeIdentifier(step.dropped)}`);
  } else if ('created' in step) {
    const name = escapeIdentifier(step.created);
    await session.query(
      `drop role if exists ${name}; create role ${name} ${step.inherits ? 'inherit' : 'noinherit'}`,
    );
  } else {
    await session.query(`do $$ begin
      grant ${escapeIdentifier(step.group)} to ${escapeIdentifier(step.member)};
    exception when undefined_object or invalid_grant_operation then
    end $$`);
  }
}

/** Returns both answers for each queue and privilege. A role that the caller cannot take is left out. */
async function ask(
  session: Client,
  { login, setRole, account }: Generated<typeof caller>,
): Promise<{ actual: string; expected: string }[]> {
  await session.query('savepoint caller');
  await session.query(
    `select set_config('session_authorization', rolname, true) from pg_roles where rolname = $1`,
    [login],
  );
  await session.query(
    `select set_config('role', rolname, true) from pg_roles where rolname = $1 and pg_has_role(oid, 'member')`,
    [setRole],
  );
  await session.query(`select set_config('trunkline.account_id', $1, true)`, [account]);
  const { rows } = await session.query(
    `select name, privilege, answers.*
    from unnest('{a,a_b,a-b,Ab,ab.fifo}'::text[]) as name,
      unnest('{send,receive,peek,manage}'::text[]) as privilege,
      public.ask(name, privilege) as answers`,
  );
  await session.query('rollback to caller');
  return rows;
}

it('allows exactly what _is_granted allows, in the same account', async () => {
  const session = await openSession(database);
  const outcomes = new Set<string>();
  const property = fc.property(
    fc.array(grant, { minLength: 2, maxLength: 8 }),
    fc.array(fc.tuple(change, caller), { minLength: 6, maxLength: 10 }),
    fc.boolean(),
    async (grants, steps, mayExecuteSend) => {
      // Roles belong to the whole cluster, so none is ever committed.
      await session.query('begin');
      try {
        if (mayExecuteSend) {
          // Then send_indirect has no effect.
          await session.query(
            'grant execute on function trunkline.send(text, text, float8, anycompatible, text, text, text) to public',
          );
        }
        for (const [index, created] of roles.entries()) {
          await apply(session, { created, inherits: index < 3 });
        }
        for (const values of grants) {
          await session.query(
            `insert into trunkline.queue_grants (
              role_name, account_id, queue_name_pattern, may_send, may_receive, may_peek, may_manage, may_send_indirect,
              role_id
            )
            values ($1, $2, $3, $4, $5, $6, $7, $8, to_regrole(quote_ident($1)))
            on conflict do nothing`,
            values,
          );
        }
        await session.query(
          `insert into trunkline.initialized_roles (role_name, role_id, recorded_in)
          select rolname, oid, trunkline._installation_id() from pg_roles where rolname = any ($1)`,
          [roles],
        );
        for (const [step, who] of steps) {
          await apply(session, step);
          const answers = await ask(session, who);
          expect(answers.filter(({ actual, expected }) => actual !== expected)).toEqual([]);
          for (const { actual } of answers) {
            outcomes.add(accounts.includes(actual) ? actual : 'refused');
          }
        }
      } finally {
        await session.query('rollback');
      }
    },
  );
  await fc.assert(property, { numRuns: runLength({ quick: 30, full: 300 }), endOnFailure: true });
  expect(outcomes).toEqual(new Set([...accounts, 'refused']));
}, 600_000);

it('spares the heir of a grant the general check when it sends, receives and deletes', async () => {
  const [group, member] = [await temporaryRole(pool), await temporaryRole(pool)];
  const queue = await createQueue(pool);
  await pool.query(`grant ${group} to ${member}`);
  await pool.query('select trunkline.grant_queues($1, $2)', [group, queue]);
  const session = await openSession(database);
  await session.query(`begin; set local track_functions = 'pl'; set local role ${member}`);
  await send(session, queue, 'a');
  await deleteMessage(session, queue, (await receiveOne(session, queue)).receipt_handle);
  const { rows } = await session.query(
    `select funcname from pg_stat_xact_user_functions where funcname in ('_authorize_queue', '_is_granted')`,
  );
  await session.query('rollback');
  expect(rows).toEqual([{ funcname: '_authorize_queue' }]);
});
