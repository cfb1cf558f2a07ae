import { Client } from 'pg';
import { describe, expect, it, onTestFinished } from 'vitest';
import { migrationLock } from '../../src/migrator/locks/migration-locks.ts';
import { jsonClient } from '../support/clients.ts';
import {
  runServerProcess,
  spawnServer,
  startServerProcess,
  useCompiledServer,
} from '../support/compiled-server.ts';
import { type TestDatabase, useDatabase } from '../support/database.ts';
import { openSession } from '../support/sessions.ts';

const forbidden = useDatabase({ isMigrated: false });
const current = useDatabase();
const compiled = useCompiledServer();

/** A role of its own for a test, and the URL by which it connects. */
async function createRole(database: TestDatabase): Promise<{ name: string; url: string }> {
  const name = `trunkline_test_role_${process.pid}_${Math.random().toString(36).slice(2, 8)}`;
  await database.pool.query(`create role ${name} login password 'secret'`);
  onTestFinished(async () => {
    // With a connection of its own, because the pool's may still be in use by nobody but the server.
    const client = new Client({ connectionString: database.url });
    await client.connect();
    await client.query(`drop owned by ${name}`);
    await client.query(`drop role ${name}`);
    await client.end();
  });
  const url = new URL(database.url);
  url.username = name;
  url.password = 'secret';
  return { name, url: url.href };
}

describe('A server that starts', () => {
  it('names the grant that is missing when its role may not create the schema', async () => {
    const { url } = await createRole(forbidden);
    const { output, exitCode } = await runServerProcess(compiled, { DATABASE_URL: url });
    expect(exitCode).toBe(1);
    expect(output).toContain('may not set up the schema trunkline');
    expect(output).toContain('GRANT CREATE ON DATABASE');
    expect(output).not.toContain('    at ');
    const { rows } = await forbidden.pool.query(`select to_regnamespace('trunkline') as schema`);
    expect(rows).toEqual([{ schema: null }]);
  });

  it('says that the schema is newer', async () => {
    await current.pool.query(
      `insert into trunkline.schema_migrations (name, run_on) values ('9999_future', now())`,
    );
    onTestFinished(async () => {
      await current.pool.query(
        `delete from trunkline.schema_migrations where name = '9999_future'`,
      );
    });
    const { output, exitCode } = await runServerProcess(compiled, { DATABASE_URL: current.url });
    expect(exitCode).toBe(1);
    expect(output).toContain('newer than this Trunkline');
    expect(output).not.toContain('    at ');
  });

  it('stops on SIGTERM while its migration waits', async () => {
    const other = await openSession(current);
    await other.query('select pg_advisory_lock($1)', [migrationLock]);
    const { child, output, hasEnded } = spawnServer(compiled, { DATABASE_URL: current.url });
    onTestFinished(() => void child.kill('SIGKILL'));
    const migrators = `select from pg_stat_activity
      where datname = current_database() and application_name = 'trunkline migration'`;
    await expect.poll(async () => (await other.query(migrators)).rowCount).toBe(1);
    child.kill('SIGTERM');
    await hasEnded;
    expect({ exitCode: child.exitCode, output: output() }).toEqual({ exitCode: 0, output: '' });
  });

  it('starts on a current schema with a role that may create nothing', async () => {
    const { name, url } = await createRole(current);
    await current.pool.query(`grant usage on schema trunkline to ${name}`);
    await current.pool.query(
      `grant select, insert, update, delete on all tables in schema trunkline to ${name}`,
    );
    await current.pool.query(`grant usage, select on all sequences in schema trunkline to ${name}`);
    await current.pool.query(`grant execute on all functions in schema trunkline to ${name}`);
    const server = await startServerProcess(compiled, { DATABASE_URL: url });
    expect((await fetch(`${server.url}/health`)).status).toBe(200);
    const sqs = jsonClient(server.url);
    const { QueueUrl } = await sqs.createQueue({ QueueName: 'unprivileged' });
    await sqs.sendMessage({ QueueUrl, MessageBody: 'a' });
    const { Messages } = await sqs.receiveMessage({ QueueUrl });
    expect(Messages?.map(({ Body }) => Body)).toEqual(['a']);
    sqs.destroy();
    await server.kill('SIGTERM');
  });
});
