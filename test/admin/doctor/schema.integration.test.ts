import { randomBytes } from 'node:crypto';
import { Pool } from 'pg';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { examine } from '../../../src/admin/doctor/examine.ts';
import type { Finding } from '../../../src/admin/doctor/finding.ts';
import { readConfig } from '../../../src/config/config.ts';
import { migrate } from '../../../src/migrator/migrate.ts';
import { explainMissingPrivilege } from '../../../src/migrator/privileges/missing-privilege.ts';
import { useDatabase } from '../../support/database.ts';
import { call, createQueue, receive, send } from '../../support/plain-requests.ts';
import { openServer } from '../../support/server.ts';
import { openSessionAs } from '../../support/sessions.ts';

// A diagnosis must name the true cause, and its advice must work.

const database = useDatabase({ isMigrated: false });
const { pool } = database;
const suffix = randomBytes(4).toString('hex');
const [owner, worker, runner] = [`owner_${suffix}`, `worker_${suffix}`, `runner_${suffix}`];

function urlOf(username: string): string {
  return Object.assign(new URL(database.url), { username, password: 'secret' }).href;
}

beforeAll(async () => {
  for (const role of [owner, worker, runner]) {
    await pool.query(`create role ${role} login password 'secret'`);
  }
  await pool.query(
    `grant create on database ${new URL(database.url).pathname.slice(1)} to ${owner}`,
  );
  await migrate(urlOf(owner));
});

afterAll(async () => {
  const roles = [owner, worker, runner].join();
  await pool.query(`drop owned by ${roles} cascade; drop role ${roles}`);
});

async function doctor(role: string): Promise<Finding[]> {
  const DATABASE_URL = urlOf(role);
  const own = new Pool({ connectionString: DATABASE_URL, max: 1 });
  return await examine({ config: readConfig({ DATABASE_URL }), pool: own }).finally(() =>
    own.end(),
  );
}

async function diagnose(role: string): Promise<string> {
  const findings = (await doctor(role)).filter(({ about }) => about === 'schema');
  return findings.map(({ level, text }) => `${level}: ${text}`).join('\n');
}

async function serverOf(role: string): Promise<string> {
  const server = await openServer(urlOf(role), { logLevel: 'silent' });
  onTestFinished(() => server.close());
  return server.url;
}

async function expectWorking(url: string): Promise<void> {
  const queue = await createQueue(url, randomBytes(4).toString('hex'));
  await send(url, queue, 'works');
  expect(await receive(url, queue)).toMatchObject([{ Body: 'works' }]);
}

describe('A role that does not own the schema', () => {
  it('is told what its queue grants allow, and is never sent to take the owner', async () => {
    expect(await diagnose(worker)).toMatch(/^problem: .* has no access .*grant_queues/);
    await pool.query('select trunkline.grant_queues($1)', [worker]);
    expect(await diagnose(worker)).toMatch(/^notice: .* can use SQL and the library.* skipped/);
    expect(JSON.stringify(await doctor(worker))).not.toContain(`grant ${owner}`);
    const advice = await migrate(urlOf(worker)).catch(explainMissingPrivilege);
    expect(advice).toMatch(/Run `trunkline migrate` .*as its owner/);
    expect(advice).not.toMatch(/grant/i);
  });

  it('passes all checks with the grants on which a server runs', async () => {
    await pool.query(
      `grant usage on schema trunkline to ${runner};
      grant select, insert, update, delete on all tables in schema trunkline to ${runner};
      grant all on all sequences in schema trunkline to ${runner}`,
    );
    expect(await diagnose(runner)).toMatch(/^notice: .* cannot run a server/);
    await pool.query(`grant execute on all routines in schema trunkline to ${runner}`);
    await expectWorking(await serverOf(runner));
    expect(await diagnose(runner)).toMatch(/^ok: .*has the grants that a server needs/);
    expect(await doctor(runner)).toContainEqual(expect.objectContaining({ about: 'maintenance' }));
  });
});

const calls = [
  `create_queue('orders')`,
  `create_topic('events')`,
  `send_message('orders', 'a')`,
  `publish('events', 'a')`,
  'list_queues()',
];

async function expectCallsToFail(message: RegExp, failing = calls): Promise<void> {
  const sessions = [await openSessionAs(database, owner), await openSessionAs(database, owner)];
  await sessions[1]?.query(`set trunkline.account_id = '111122223333'`);
  for (const session of sessions) {
    for (const one of failing) {
      await expect(session.query(`select trunkline.${one}`), one).rejects.toMatchObject({
        code: 'TQ017',
        message: expect.stringMatching(message),
      });
    }
  }
}

it.each([
  ['all tables', 'true'],
  [
    'all but the migration history',
    `tablename not in ('schema_migrations', 'schema_version', 'installed_files')`,
  ],
])('names `trunkline migrate` when a cleaner has emptied %s', async (_what, condition) => {
  const url = await serverOf(owner);
  const { rows } = await pool.query(
    `select tablename from pg_tables where schemaname = 'trunkline' and ${condition}`,
  );
  await pool.query(rows.map(({ tablename }) => `delete from trunkline.${tablename}`).join(';'));

  const advice = /initial rows.*`trunkline migrate`/;
  // The owner's create_queue would repair the schema.
  await expectCallsToFail(advice, calls.slice(1));
  expect(await call(url, 'CreateQueue', { QueueName: 'orders' })).toMatchObject({
    status: 503,
    output: { message: expect.stringMatching(advice) },
  });
  const body = new URLSearchParams({
    Action: 'CreateTopic',
    Version: '2010-03-31',
    Name: 'events',
  });
  const response = await fetch(url, { method: 'POST', body });
  expect([response.status, await response.text()]).toEqual([503, expect.stringMatching(advice)]);
  expect(
    (await pool.query('select from trunkline.queues union select from trunkline.topics')).rows,
  ).toEqual([]);
  expect(await diagnose(owner)).toMatch(/^problem: .*initial rows.*`trunkline migrate`/);

  await migrate(urlOf(owner));
  expect(await diagnose(owner)).toMatch(/^ok/);
  await expectWorking(url);
});

it.each(['messages', 'messages, schema_version, settings'])(
  'names row-level security that is forced on %s',
  async (list) => {
    const tables = list.split(', ');
    const alter = (how: string) =>
      pool.query(tables.map((table) => `alter table trunkline.${table} ${how}`).join(';'));
    await alter('enable row level security');
    expect(await diagnose(owner)).toMatch(/^ok/);
    await alter('force row level security');
    expect(await diagnose(owner)).toMatch(
      new RegExp(`^problem: Row-level security .*${list}.* no force row level security`),
    );
    if (tables.includes('settings')) {
      await expectCallsToFail(/^Row-level security/);
    }
    await alter('no force row level security, disable row level security');
    expect(await diagnose(owner)).toMatch(/^ok/);
  },
);

it('points out a forced policy, and blames it when it hides the settings', async () => {
  await pool.query(
    `alter table trunkline.settings enable row level security, force row level security;
    create policy tenant on trunkline.settings using (true)`,
  );
  expect(await doctor(owner)).toContainEqual({
    level: 'notice',
    about: 'row-level security',
    text: expect.stringContaining('settings'),
  });
  await pool.query('alter policy tenant on trunkline.settings using (false)');
  expect(await diagnose(owner)).toMatch(/^problem: Row-level security .*settings/);
});
