import { expect, it } from 'vitest';
import { thisRelease } from '../../src/migrator/release.ts';
import { buildScript } from '../../src/migrator/script/script.ts';
import { runCli } from '../support/command.ts';
import { useDatabase } from '../support/database.ts';
import { describeSchema } from '../support/schema-description.ts';
import { openSession } from '../support/sessions.ts';
import { addBacklog, restore051 } from './backlog.ts';

const database = useDatabase({ isMigrated: false });
const fresh = useDatabase();
const { url, pool } = database;

async function printStep(from: string): Promise<string> {
  return (await runCli(['sql', '--from', from, '--indexes'])).output;
}

async function runStep(from: string): Promise<void> {
  const session = await openSession(database);
  for (const statement of (await printStep(from)).split(/(?<=;)\n\n/)) {
    await session.query(statement);
  }
}

it('lets the script adopt its indexes, so that the upgrade does not read the backlog', async () => {
  const script = await buildScript(thisRelease, '0.5.1');
  await restore051(url, pool);
  await addBacklog(pool);
  await runStep('0.5.1');
  // A build that was killed leaves an invalid index.
  await pool.query(
    `update pg_index set indisvalid = false where indexrelid = 'trunkline.messages_limited_idx'::regclass`,
  );
  await runStep('0.5.1');
  await pool.query(`select trunkline.send_message('backlog', 'still works')`);

  const session = await openSession(database);
  await session.query(
    `begin;
    create function public.throttle() returns void
    begin atomic select trunkline.set_queue_limits('backlog'); end`,
  );
  await expect(session.query(script)).rejects.toMatchObject({
    code: '2BP01',
    message: expect.stringMatching(/^Drop function public\.throttle\(\) before this upgrade/),
  });
  await session.query('rollback; begin');
  const countPages = async (): Promise<number> =>
    (
      await session.query(
        `select pg_stat_get_xact_blocks_fetched('trunkline.messages'::regclass)::integer as pages`,
      )
    ).rows[0].pages;
  const before = await countPages();
  await session.query(script);
  expect((await countPages()) - before).toBeLessThan(200);
  await session.query('commit');

  const indexesOf = (lines: string[]) => lines.filter((line) => line.includes(' INDEX '));
  const expected = indexesOf(await describeSchema(fresh.pool));
  expect(expected).not.toEqual([]);
  expect(indexesOf(await describeSchema(pool))).toEqual(expected);
  expect((await pool.query('select from pg_index where not indisvalid')).rows).toEqual([]);
  await expect(runStep('0.5.1')).rejects.toThrow('already of a later version');
});

it('leaves out the indexes that exist, and those of tables that do not exist yet', async () => {
  expect(await printStep('0.8.0')).not.toContain('messages_precedence_idx');
  expect(await printStep('0.3.0')).not.toContain('schedules');
  expect(await printStep('0.9.1')).not.toContain('messages_');
  expect(await printStep(thisRelease.version)).toMatch(
    /^-- .* builds no index on an existing table\.\n$/,
  );
});

it("lifts the session's time limits, and resets them at the end", async () => {
  const session = await openSession(fresh);
  const limits = `from pg_settings where name in ('statement_timeout', 'lock_timeout', 'transaction_timeout')`;
  const statements = (await printStep('0.5.1')).split(/(?<=;)\n\n/);
  await session.query(`select set_config(name, '1h', false) ${limits}`);
  await session.query(statements[0] ?? '');
  expect((await session.query(`select name ${limits} and setting <> '0'`)).rows).toEqual([]);
  await session.query(statements.at(-1) ?? '');
  expect((await session.query(`select name ${limits} and source = 'session'`)).rows).toEqual([]);
});

it('needs the installed version', async () => {
  expect(await runCli(['sql', '--indexes'])).toMatchObject({
    exitCode: 1,
    errors: expect.stringContaining('--indexes needs --from'),
  });
});
