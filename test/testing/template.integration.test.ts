import { randomUUID } from 'node:crypto';
import { Client, Pool } from 'pg';
import { afterAll, beforeAll, expect, inject, it, onTestFinished, vi } from 'vitest';
import { startTestDatabase, type TestDatabaseOptions } from '../../src/testing/index.ts';

const administration = new Pool({ connectionString: inject('administrationUrl') });
const role = `trunkline_test_${randomUUID().slice(0, 8)}`;
const urlOf = (more: object) => Object.assign(new URL(inject('administrationUrl')), more).href;
const postgresUrl = urlOf({ username: role, password: role });
const run = async (text: string) => (await administration.query(text)).rows;
const randomName = () => `trunkline_template_${randomUUID().replaceAll('-', '').slice(0, 16)}`;

async function ownDatabases(): Promise<{ name: string; comment: string }[]> {
  return await run(
    `select datname as name, shobj_description(oid, 'pg_database') as comment
    from pg_database where datdba = '${role}'::regrole order by oid`,
  );
}

async function inspect(options: TestDatabaseOptions = {}) {
  const database = await startTestDatabase({ postgresUrl, ...options });
  const { rows } = await database.pool
    .query(
      `select installed_at::text, region, array(select name::text from trunkline.queues) as queues,
        (select nspowner::regrole::text from pg_namespace where nspname = 'trunkline') as owner
      from trunkline.schema_version, trunkline.settings`,
    )
    .finally(database.stop);
  return rows[0];
}

let template: { name: string; comment: string };

beforeAll(async () => {
  await run(`create role ${role} login createdb password '${role}'`);
  const options = { region: 'eu-west-1', declarations: { queues: { orders: {} } } };
  await Promise.all([inspect(options), inspect(options)]);
  const left = await ownDatabases();
  expect(left).toHaveLength(1);
  template = left[0] as typeof template;
});

afterAll(async () => {
  for (const { name } of await ownDatabases()) {
    await run(`drop database ${name}`);
  }
  await run(`drop role ${role}`);
  await administration.end();
});

it('installs the schema once for each role, without the options of any test', async () => {
  const first = await inspect();
  expect(first).toMatchObject({ region: 'us-east-1', queues: [], owner: role });
  expect(await inspect()).toEqual(first);
  expect((await inspect({ postgresUrl: inject('administrationUrl') })).owner).not.toBe(role);
});

it('admits a session to the template, as pg_upgrade requires, and does without it meanwhile', async () => {
  const { installed_at: copied } = await inspect();
  const visitor = new Client(urlOf({ pathname: template.name }));
  await visitor.connect();
  const query = vi.spyOn(Client.prototype, 'query');
  onTestFinished(() => query.mockRestore());
  expect((await inspect().finally(() => visitor.end())).installed_at).not.toBe(copied);
  // An attempt to copy it would wait for five seconds.
  expect(query).not.toHaveBeenCalledWith(expect.stringContaining(`template ${template.name}`));
  expect(await ownDatabases()).toEqual([template]);
});

it('drops a database with a session that its role may not terminate', async () => {
  const database = await startTestDatabase({ postgresUrl });
  // This session stands for autovacuum, which leaves when an ordinary drop waits for it.
  const visitor = new Client(urlOf({ pathname: new URL(database.url).pathname }));
  await visitor.connect();
  visitor.on('error', () => {});
  // A drop waits for only five seconds, so the session does not rely on this process to end it.
  const leaving = visitor.query(`do $$ begin
    while not exists (select from pg_stat_activity where usename = '${role}' and query ~ '^drop database [\\w ]+$') loop
      perform pg_sleep(0.02), pg_stat_clear_snapshot();
    end loop;
    perform pg_terminate_backend(pg_backend_pid());
  end $$`);
  await Promise.all([database.stop(), expect(leaving).rejects.toMatchObject({ code: '57P01' })]);
  expect(await ownDatabases()).toEqual([template]);
});

it("drops only the role's templates that have been unused for a week", async () => {
  const usedAgo = (days: number) =>
    template.comment.replace(
      /[\d-]+$/,
      new Date(Date.now() - days * 86_400_000).toISOString().slice(0, 10),
    );
  const others = [
    { name: randomName(), comment: usedAgo(9) },
    { name: randomName(), comment: usedAgo(6) },
    { name: randomName(), comment: 'A database of the user' },
    { name: `${randomName()}_backup`, comment: usedAgo(9) },
  ];
  for (const { name, comment } of others) {
    await run(`create database ${name} owner ${role} template template0`);
    onTestFinished(async () => void (await run(`drop database if exists ${name}`)));
    await run(`comment on database ${name} is '${comment}'`);
  }
  await run(`comment on database ${template.name} is '${usedAgo(9)}'`);
  await inspect({ postgresUrl: inject('administrationUrl') });
  expect(await ownDatabases()).toHaveLength(5);
  await inspect();
  expect((await ownDatabases()).map(({ name }) => name)).toEqual(
    [template, ...others.slice(1)].map(({ name }) => name),
  );
});

it('neither copies nor drops a database that only has the name of the template', async () => {
  const { installed_at: copied } = await inspect();
  await run(`comment on database ${template.name} is null`);
  expect((await inspect()).installed_at).not.toBe(copied);
  expect(await ownDatabases()).toEqual([{ name: template.name, comment: null }]);
});
