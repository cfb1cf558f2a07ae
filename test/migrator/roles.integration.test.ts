import { expect, it, onTestFinished, vi } from 'vitest';
import { migrate as deploy } from '../../src/entries/migrate/index.ts';
import { migrate } from '../../src/migrator/migrate.ts';
import { temporaryDirectory } from '../server/embedded/temporary-directory.ts';
import { query, startTestPostgres } from '../server/embedded/test-postgres.ts';

/** Roles belong to a whole cluster, and that of the other tests has them already. */
it('asks for roles that the owner may not create, and grants them their rights once they exist', async () => {
  const { connectionString } = await startTestPostgres(await temporaryDirectory());
  await query(connectionString, `create role owner login password 'secret'`);
  await query(connectionString, 'create database app owner owner');
  const ownerUrl = new URL(connectionString);
  Object.assign(ownerUrl, { username: 'owner', password: 'secret', pathname: '/app' });
  const start = async () => {
    const lines: string[] = [];
    await migrate(ownerUrl.href, (message) => lines.push(message));
    return lines.join('\n');
  };
  const mayExecute = async (role: string, name: string) => {
    const [row] = await query(
      ownerUrl.href,
      `select bool_and(has_function_privilege('${role}', oid, 'execute'))
      from pg_proc where pronamespace = 'trunkline'::regnamespace and proname = '${name}'`,
    );
    return row?.[0];
  };

  const statements = ['trunkline_messages', 'trunkline_admin', 'trunkline_report'].map(
    (role) => `create role ${role} nologin;`,
  );
  // The library prints the statements when it installs the schema, and not at later deploys.
  const print = vi.spyOn(console, 'error').mockImplementation(() => {});
  onTestFinished(() => print.mockRestore());
  await deploy(ownerUrl.href);
  await deploy(ownerUrl.href);
  expect(print).toHaveBeenCalledOnce();
  const asked = print.mock.calls.join();
  for (const statement of statements) {
    expect(asked).toContain(`\n  ${statement}`);
  }
  expect(asked).toContain('call migrate() again');
  expect(asked).not.toContain('server');
  // As long as they are missing, at each start.
  expect(await start()).toContain(statements[0]);

  await query(connectionString, statements.join(''));
  expect(await start()).not.toContain('create role');
  expect(await mayExecute('trunkline_messages', 'send_message')).toBe(true);
  expect(await mayExecute('trunkline_messages', 'delete_queue')).toBe(false);
  expect(await mayExecute('trunkline_admin', 'delete_queue')).toBe(true);
  expect(await start()).toBe('');
});
