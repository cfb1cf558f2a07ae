import { randomBytes } from 'node:crypto';
import type { Client } from 'pg';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { examine as runChecks } from '../../src/admin/doctor/examine.ts';
import type { Finding } from '../../src/admin/doctor/finding.ts';
import { compareClocks } from '../../src/admin/doctor/postgres.ts';
import { checkReplicas, checkReplicationSlots } from '../../src/admin/doctor/replication.ts';
import { checkDeadRows, checkEmptySpace } from '../../src/admin/doctor/storage.ts';
import { checkTransactions } from '../../src/admin/doctor/transactions.ts';
import { readConfig } from '../../src/config/config.ts';
import { PostgresPool } from '../../src/postgres/connections/postgres-client.ts';
import { resolveConfig } from '../../src/postgres/stores/resolve-config.ts';
import { runCli } from '../support/command.ts';
import { hasCitus, useDatabase } from '../support/database.ts';
import { connectReplica } from '../support/replica.ts';
import { openSession } from '../support/sessions.ts';
import { onlyItem } from '../support/values.ts';

/** `trunkline doctor`, on databases that are broken in one way or another. */

const database = useDatabase();
const emptyDatabase = useDatabase({ isMigrated: false });

interface Examination {
  exitCode: number;
  findings: Finding[];
}

/** Runs the checks in this process, which is much cheaper than the command. */
async function examine(
  environment: Record<string, string> = {},
): Promise<Pick<Examination, 'findings'>> {
  const connectionString = environment.DATABASE_URL ?? database.url;
  const given = readConfig({ ...environment, DATABASE_URL: connectionString });
  const config = await resolveConfig(given, database.url);
  const pool = new PostgresPool({
    connectionString,
    max: 1,
    application_name: 'trunkline command',
  });
  const checked = { given, config, pool };
  const findings = await runChecks(checked).finally(() => pool.end());
  return { findings };
}

async function runDoctor(environment: Record<string, string> = {}): Promise<Examination> {
  const { output, errors, exitCode } = await runCli(['doctor', '--json'], {
    DATABASE_URL: database.url,
    ...environment,
  });
  expect(errors).toBe('');
  return { exitCode, findings: JSON.parse(output) };
}

function about(subject: string, { findings }: Pick<Examination, 'findings'>): Finding[] {
  return findings.filter((finding) => finding.about === subject);
}

describe('trunkline doctor', () => {
  it('finds nothing wrong with a sound database', async () => {
    const { exitCode, findings } = await runDoctor();
    // That of the tests need not survive a crash, or use LZ4.
    const others = findings.filter(
      ({ about }) => about !== 'durability' && about !== 'compression',
    );
    // On Citus, the tests' coordinator is not registered, and a superuser owns their schema.
    const notice = { level: 'notice', about: 'Citus' };
    expect(others.filter(({ level }) => level !== 'ok')).toMatchObject(
      hasCitus ? [notice, notice] : [],
    );
    expect(others.map(({ about }) => about)).toEqual(
      expect.arrayContaining(['connections', 'schema', 'access keys']),
    );
    expect(exitCode).toBe(findings.some(({ level }) => level === 'problem') ? 1 : 0);
    const { output } = await runCli(['doctor'], { DATABASE_URL: database.url });
    expect(output).toMatch(/^ok {7}PostgreSQL: Version \d+.*$/m);
    expect(output.trimEnd().split('\n')).toHaveLength(findings.length);
  });

  it('explains why it cannot connect', async () => {
    const gone = await runDoctor({ DATABASE_URL: 'postgresql://127.0.0.1:1/app' });
    expect(gone).toMatchObject({
      exitCode: 1,
      findings: [
        {
          level: 'problem',
          about: 'connection',
          text: expect.stringMatching(/127.0.0.1:1\/app cannot be reached: .*ECONNREFUSED/),
        },
      ],
    });
  });

  it('says that the schema is missing, and who may not create it', async () => {
    expect(await runDoctor({ DATABASE_URL: emptyDatabase.url })).toMatchObject({ exitCode: 1 });
    const role = `visitor_${randomBytes(4).toString('hex')}`;
    await emptyDatabase.pool.query(`create role ${role} login password 'visitor'`);
    onTestFinished(async () => {
      await emptyDatabase.pool.query(`drop role ${role}`);
    });
    const url = new URL(emptyDatabase.url);
    [url.username, url.password] = [role, 'visitor'];
    const found = await examine({ DATABASE_URL: url.href });
    expect(about('schema', found)).toMatchObject([
      {
        level: 'problem',
        text: expect.stringMatching(`grant create on database \\w+ to ${role};`),
      },
    ]);
    expect(about('transactions', found)).toMatchObject([
      { level: 'notice', text: expect.stringContaining(`grant pg_read_all_stats to ${role};`) },
    ]);
    url.pathname = new URL(database.url).pathname;
    expect(about('schema', await runDoctor({ DATABASE_URL: url.href }))).toMatchObject([
      { level: 'problem', text: expect.stringMatching(`${role} has no access .*grant_queues`) },
    ]);
  });

  it('names tables on which the role of the servers has lost a right', async () => {
    const { pool } = emptyDatabase;
    const role = `owner_${randomBytes(4).toString('hex')}`;
    await pool.query(
      `create role ${role} login password 'owner';
      create schema trunkline authorization ${role};
      create table trunkline.messages ();
      alter table trunkline.messages owner to ${role};
      revoke insert on trunkline.messages from ${role};`,
    );
    onTestFinished(async () => {
      await pool.query(`drop schema trunkline cascade; drop role ${role}`);
    });
    const url = new URL(emptyDatabase.url);
    [url.username, url.password] = [role, 'owner'];
    expect(about('schema', await examine({ DATABASE_URL: url.href }))).toMatchObject([
      { level: 'problem', text: expect.stringContaining('tables of the schema: messages. Run') },
    ]);
  });

  it('counts what the servers may need of the connections', async () => {
    const found = await examine({ TRUNKLINE_POOL_SIZE: '1000' });
    expect(about('connections', found)).toMatchObject([
      {
        level: 'problem',
        text: expect.stringMatching(/1003 may be needed\. Lower TRUNKLINE_POOL_SIZE/),
      },
    ]);
  });

  it("counts other roles' connections, and the limits of the role and the database", async () => {
    const role = `limited_${randomBytes(4).toString('hex')}`;
    const url = new URL(emptyDatabase.url);
    [url.username, url.password] = [role, 'limited'];
    const alterDatabase = `alter database ${url.pathname.slice(1)} connection limit`;
    await emptyDatabase.pool.query(
      `create role ${role} login password 'limited' connection limit 5; ${alterDatabase} 14`,
    );
    onTestFinished(async () => {
      await emptyDatabase.pool.query(`drop role ${role}; ${alterDatabase} -1`);
    });
    for (const name of ['shop', 'billing']) {
      await (await openSession(emptyDatabase)).query(`set application_name = ${name}`);
    }
    expect(about('connections', await examine({ DATABASE_URL: url.href }))).toMatchObject([
      { text: expect.stringContaining('max_connections') },
      { level: 'problem', text: expect.stringMatching(`of 5 .*limit of role ${role}`) },
      { level: 'problem', text: expect.stringMatching(/of 14 .*database.* 2 by other clients/) },
    ]);
  });

  it('names the access keys that cannot be decrypted', async () => {
    const key = (bytes: Buffer) => ({ TRUNKLINE_ENCRYPTION_KEY: bytes.toString('base64') });
    const environment = { DATABASE_URL: database.url, ...key(randomBytes(32)) };
    const create = ['keys', 'create', 'ann', '--json'];
    const { accessKeyId } = JSON.parse((await runCli(create, environment)).output);
    onTestFinished(async () => {
      await runCli(['keys', 'delete', '--last', accessKeyId], environment);
    });
    expect(about('access keys', await examine(environment))).toMatchObject([{ level: 'ok' }]);
    expect(about('access keys', await examine())).toMatchObject([
      { level: 'problem', text: expect.stringContaining('TRUNKLINE_ENCRYPTION_KEY is not set') },
    ]);
    expect(about('access keys', await examine(key(randomBytes(32))))).toMatchObject([
      { level: 'problem', text: expect.stringContaining(accessKeyId) },
    ]);
  });

  it('sees settings that are dangerous', async () => {
    // These can be changed for a database alone.
    const { pathname } = new URL(emptyDatabase.url);
    const name = pathname.slice(1);
    await emptyDatabase.pool.query(`alter database ${name} set track_counts = off`);
    await emptyDatabase.pool.query(`alter database ${name} set synchronous_commit = off`);
    onTestFinished(async () => {
      await emptyDatabase.pool.query(`alter database ${name} reset all`);
    });
    const found = await examine({ DATABASE_URL: emptyDatabase.url });
    expect(about('autovacuum', found)).toMatchObject([
      { level: 'problem', text: expect.stringContaining('track_counts') },
    ]);
    expect(about('durability', found)).toContainEqual({
      level: 'notice',
      about: 'durability',
      text: expect.stringMatching(/^synchronous_commit is off, .*synchronous_commit = on;/),
    });
    const { rows } = await emptyDatabase.pool.query<{ fsync: string }>('show fsync');
    const findsFsync = about('durability', found).some(({ text }) => text.startsWith('fsync is'));
    expect(findsFsync).toBe(onlyItem(rows).fsync === 'off');
  });
});

describe('The check of transactions', () => {
  it('tells who holds a snapshot, and who holds the commit horizon back', async () => {
    const [reader, writer] = [await openSession(database), await openSession(database)];
    await reader.query('begin isolation level repeatable read');
    await writer.query('begin');
    const pidOf = async (session: Client, statement: string): Promise<number> => {
      const { rows } = await session.query<{ pid: number }>(statement);
      return onlyItem(rows).pid;
    };
    const reading = await pidOf(
      reader,
      'select pg_backend_pid() as pid from trunkline.queues right join (select) as one on true',
    );
    const writing = await pidOf(writer, 'select pg_backend_pid() as pid, pg_current_xact_id()');
    let findings = await checkTransactions(database, 0);
    const textAbout = (pid: number) =>
      findings.find(({ text }) => text.startsWith(`Process ${pid} (`))?.text;
    expect(textAbout(reading)).toMatch(/idle in transaction.* It keeps dead rows/);
    expect(textAbout(writing)).toMatch(/It keeps dead rows/);
    // The writer is idle, and so holds no snapshot. The metric must count it all the same.
    await reader.query('commit');
    const { rows: ages } = await database.pool.query(
      `select extract(epoch from now() - xact_start) <= trunkline._report_snapshot_metric() as "isInMetric"
      from pg_stat_activity where pid = $1`,
      [writing],
    );
    expect(ages).toEqual([{ isInMetric: true }]);
    await writer.query(`select trunkline.create_queue('uncommitted')`);
    findings = await checkTransactions(database, 0);
    expect(textAbout(writing)).toMatch(/It holds back the commit horizon/);
    expect((await checkTransactions(database)).map(({ level }) => level)).toEqual(['ok']);
  });
});

it('finds tables that consist of dead rows', async () => {
  const session = await openSession(database);
  await session.query(`select trunkline.create_queue('dead')`);
  await session.query(
    `select trunkline.send_message_batch('dead', array_fill('x'::text, array[100]))`,
  );
  await session.query('delete from trunkline.messages');
  await session.query('select pg_stat_force_next_flush()');
  await vi.waitFor(async () => {
    expect(await checkDeadRows(database, 50)).toContainEqual({
      level: 'problem',
      about: 'dead rows',
      text: expect.stringMatching(
        /^trunkline\.messages has 100 dead rows.*vacuum trunkline\.messages;$/,
      ),
    });
  }, 20_000);
  expect(await checkDeadRows(database)).toMatchObject([{ level: 'ok' }]);
});

it('finds tables and indexes that are mostly empty', async () => {
  const session = await openSession(database);
  await session.query(`select trunkline.create_queue('emptied')`);
  await session.query(
    `select trunkline.send_message_batch('emptied', array_fill(repeat('x', 1000), array[5000]))`,
  );
  await session.query('analyze trunkline.messages');
  const emptyBytes = 100_000;
  expect(await checkEmptySpace(database, emptyBytes)).toMatchObject([{ level: 'ok' }]);
  // Vacuum would give the end of the table back if the last row were gone, too.
  await session.query(
    'delete from trunkline.messages where id < (select max(id) from trunkline.messages)',
  );
  await session.query('vacuum trunkline.messages');
  const texts = (await checkEmptySpace(database, emptyBytes)).map(({ text }) => text);
  expect(texts[0]).toMatch(
    /^The table trunkline\.messages takes .*vacuum full trunkline\.messages;$/,
  );
  expect(texts[1]).toMatch(/^The index .*reindex index concurrently trunkline\.\w+;$/);
  expect(await checkEmptySpace(database)).toMatchObject([{ level: 'ok' }]);
});

it('finds replication slots that nobody reads', async () => {
  const slot = `unused_${randomBytes(4).toString('hex')}`;
  await database.pool.query('select pg_create_physical_replication_slot($1, true)', [slot]);
  onTestFinished(async () => {
    await database.pool.query('select pg_drop_replication_slot($1)', [slot]);
  });
  const advice = expect.stringMatching(
    `^'${slot}' is inactive and retains .*pg_drop_replication_slot\\('${slot}'\\);$`,
  );
  const about = 'replication slots';
  expect(await checkReplicationSlots(database)).toEqual([{ level: 'notice', about, text: advice }]);
  const none = { bytes: -1, transactions: 0 };
  expect(await checkReplicationSlots(database, none)).toEqual([
    { level: 'problem', about, text: advice },
  ]);
});

it('finds replicas whose queries keep dead rows', async () => {
  const session = await openSession(database);
  const { rows } = await session.query<{ xid: string; position: string }>(
    'select pg_current_xact_id()::text as xid, pg_current_wal_flush_lsn()::text as position',
  );
  const { xid, position } = onlyItem(rows);
  const replica = await connectReplica(database.url, position);
  onTestFinished(() => replica.end());
  replica.sendFeedback(Number(BigInt(xid) % 2n ** 32n));
  await session.query('select pg_current_xact_id()');
  const none = { bytes: 0, transactions: 0 };
  await vi.waitFor(async () => {
    expect(await checkReplicas(database, none)).toMatchObject([
      {
        level: 'problem',
        text: expect.stringMatching(/^A query on made up.*hot_standby_feedback/),
      },
    ]);
  }, 30_000);
  expect(await checkReplicas(database)).toMatchObject([{ level: 'ok' }]);
});

it('compares clocks by what the time of the answer allows', () => {
  const asked = { askedAtMs: 100_000, answeredAtMs: 130_000 };
  expect(compareClocks(100_000, asked).level).toBe('ok');
  expect(compareClocks(140_000, asked).level).toBe('ok');
  expect(compareClocks(145_000, asked)).toMatchObject({
    level: 'problem',
    text: expect.stringContaining('15 s ahead of'),
  });
  expect(compareClocks(80_000, asked).text).toMatch('20 s behind');
});
