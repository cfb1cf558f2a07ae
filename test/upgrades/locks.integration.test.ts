import { Client } from 'pg';
import { expect, it, onTestFinished } from 'vitest';
import { migrate } from '../../src/migrator/migrate.ts';
import { jsonClient } from '../support/clients.ts';
import { useDatabase } from '../support/database.ts';
import { useServer } from '../support/server.ts';
import { makeRelease } from './made-up-release.ts';

const database = useDatabase();
const server = useServer(database);

/** A transaction of an application that has sent a message and goes on. */
async function beginSending(queueName: string): Promise<Client> {
  const session = new Client({
    connectionString: database.url,
    application_name: 'nightly import',
  });
  await session.connect();
  onTestFinished(() => session.end());
  await session.query('begin');
  await session.query(`select trunkline.send_message($1, 'held')`, [queueName]);
  return session;
}

function makeNext(column: string) {
  return makeRelease({ version: '99.0.0' }, (files) =>
    files.write(`9001_${column}.sql`, `alter table trunkline.messages add column ${column} text;`),
  );
}

/** Whether a statement that has this in its text waits for a lock. */
async function isWaiting(applicationName: string, text = ''): Promise<boolean> {
  const { rows } = await database.pool.query(
    `select from pg_stat_activity
    where application_name = $1 and wait_event_type = 'Lock' and datname = current_database()
      and query like '%' || $2 || '%'`,
    [applicationName, text],
  );
  return rows.length > 0;
}

it('lets requests through while a migration waits for a long transaction, and goes on when it ends', async () => {
  const sqs = jsonClient(server.url);
  onTestFinished(() => sqs.destroy());
  await sqs.createQueue({ QueueName: 'busy' });
  const held = await beginSending('busy');
  const messages: string[] = [];
  const next = await makeNext('first_note');
  const migration = migrate(database.url, (message) => messages.push(message), { release: next });
  migration.catch(() => {});

  // Each round begins while the migration waits, so its request waits behind it.
  for (let round = 1; round <= 2; round += 1) {
    await expect.poll(() => isWaiting('trunkline migration')).toBe(true);
    await sqs.sendMessage({ QueueUrl: 'busy', MessageBody: `${round}` });
  }
  await held.query('commit');
  await migration;
  expect(messages[0]).toMatch(/nightly import/);
  const { rows } = await database.pool.query('select first_note from trunkline.messages');
  expect(rows).toHaveLength(3);
});

it('gives up a migration on a transaction that does not end, and names it', async () => {
  await migrateBack();
  const sqs = jsonClient(server.url);
  onTestFinished(() => sqs.destroy());
  await sqs.createQueue({ QueueName: 'held' });
  const held = await beginSending('held');
  const next = await makeNext('second_note');
  const { rows } = await held.query<{ pid: number }>('select pg_backend_pid() as pid');
  await expect(
    migrate(database.url, () => {}, { release: next, attempts: 2 }),
  ).rejects.toMatchObject({
    name: 'MigrationError',
    message: expect.stringMatching(
      `in use by process ${rows[0]?.pid} \\(application_name nightly import, role \\w+, idle in transaction, transaction open for [\\d:]+\\).* The schema keeps its version\\.$`,
    ),
  });
  await held.query('rollback');
  await migrate(database.url, () => {}, { release: next });
});

it('answers a request that waits for a migration although the function that it calls was replaced', async () => {
  const sqs = jsonClient(server.url);
  onTestFinished(() => sqs.destroy());
  await sqs.createQueue({ QueueName: 'replaced' });
  // So that the server knows the queue's id, and the next send begins with the function.
  await sqs.sendMessage({ QueueUrl: 'replaced', MessageBody: 'a' });
  const migration = new Client({ connectionString: database.url });
  await migration.connect();
  onTestFinished(() => migration.end());
  await migration.query('begin; lock table trunkline.queues in access exclusive mode');
  const sent = sqs.sendMessage({ QueueUrl: 'replaced', MessageBody: 'b' });
  sent.catch(() => {});
  await expect.poll(() => isWaiting('trunkline', '_send_standard_messages')).toBe(true);
  const { rows } = await migration.query<{ signature: string; definition: string }>(
    `select oid::regprocedure::text as signature, pg_get_functiondef(oid) as definition
    from pg_proc
    where pronamespace = 'trunkline'::regnamespace and proname = '_send_standard_messages_returning_ids'`,
  );
  await migration.query(`drop function ${rows[0]?.signature}`);
  await migration.query(rows[0]?.definition ?? '');
  await migration.query('commit');
  expect(await sent).toMatchObject({ MessageId: expect.any(String) });
});

it('comments on columns beside an open send, and leaves a table under vacuum to the next upgrade', async () => {
  await migrateBack();
  await migrate(database.url);
  await database.pool.query(
    `select trunkline.create_queue('commented');
    comment on column trunkline.messages.id is null;
    comment on column trunkline.deduplications.id is null`,
  );
  const upgrade = async (): Promise<unknown> => {
    await database.pool.query(
      `update trunkline.installed_files set checksum = '' where name = 'installing/column_comments'`,
    );
    await migrate(database.url, () => {}, { attempts: 1 });
    const { rows } = await database.pool.query(
      `select relname from pg_class join pg_attribute on attrelid = pg_class.oid
      where relname in ('messages', 'deduplications') and attname = 'id' and col_description(attrelid, attnum) is null`,
    );
    return rows;
  };
  const held = await beginSending('commented');
  // A vacuum takes this lock.
  await held.query('lock table trunkline.deduplications in share update exclusive mode');
  expect(await upgrade()).toEqual([{ relname: 'deduplications' }]);
  await held.query('rollback');
  expect(await upgrade()).toEqual([]);
});

/** As if the made-up release had never been there. */
async function migrateBack(): Promise<void> {
  await database.pool.query(
    `delete from trunkline.schema_migrations where name like '9%';
    update trunkline.schema_version set version = '0.0.1'`,
  );
}
