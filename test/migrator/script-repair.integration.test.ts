import type { Client } from 'pg';
import { beforeAll, describe, expect, it } from 'vitest';
import { migrate } from '../../src/migrator/migrate.ts';
import { previewMigration } from '../../src/migrator/migration-plan.ts';
import { thisRelease } from '../../src/migrator/release.ts';
import { buildScript } from '../../src/migrator/script/script.ts';
import { type TestDatabase, useDatabase } from '../support/database.ts';
import { openParty, openSession } from '../support/sessions.ts';
import { describeInstallation, reduceToDump } from './scripted.ts';

const script = await buildScript();
const createQueue = `select trunkline.create_queue('jobs')`;
const repairs = [
  ['The script', script],
  ['create_queue', createQueue],
];

const migrated = useDatabase();
beforeAll(async () => {
  await migrated.pool.query(reduceToDump);
  await migrate(migrated.url);
});

async function readRows({ pool }: TestDatabase): Promise<unknown[]> {
  const { rows } = await pool.query(
    `select settings.*, commit_horizon.*, oldest_server_version
    from trunkline.settings, trunkline.commit_horizon, trunkline.schema_version`,
  );
  return rows;
}

describe('A schema dump', () => {
  const database = useDatabase();
  const { pool } = database;

  it('is repaired by the script as by the migrator', async () => {
    await pool.query(reduceToDump);
    await pool.query(script);
    expect(await describeInstallation(pool)).toEqual(await describeInstallation(migrated.pool));
    expect(await readRows(database)).toEqual(await readRows(migrated));
  });

  it("gets the migrator's rows and privileges from two concurrent calls of create_queue, and the rest from the script", async () => {
    await pool.query(reduceToDump);
    const [ann, bob] = [await openParty(database), await openParty(database)];
    await ann.begin();
    await ann.client.query(createQueue);
    const second = bob.client.query(`select trunkline.create_queue('other')`);
    await bob.untilBlocked();
    await ann.commit();
    await second;

    const expected = await describeInstallation(migrated.pool);
    const isBookkeeping = (line: string) => /^(\d|functions\/|views\/|installing\/)/.test(line);
    expect((await describeInstallation(pool)).filter((line) => !isBookkeeping(line))).toEqual(
      expected.filter((line) => !isBookkeeping(line)),
    );
    expect(await readRows(database)).toEqual(await readRows(migrated));

    await pool.query(`select trunkline.send_message('jobs', 'kept')`);
    await pool.query(script);
    expect(await describeInstallation(pool)).toEqual(expected);
    expect(await previewMigration(await openSession(database), () => {})).toBe('');
    const { rows } = await pool.query(`select body from trunkline.receive_message('jobs')`);
    expect(rows).toEqual([{ body: 'kept' }]);
  });
});

describe('A schema without its settings', () => {
  const database = useDatabase();

  /** The transaction is rolled back when the test ends. */
  async function begin(sql: string): Promise<Client> {
    const session = await openSession(database);
    await session.query(`begin; ${sql}; delete from trunkline.settings`);
    return session;
  }

  describe.each(repairs)('%s', (_name, repair) => {
    it('keeps a revoked privilege revoked', async () => {
      const session = await begin(
        'revoke execute on function trunkline.purge_queue(text) from trunkline_admin',
      );
      await session.query(repair);
      const { rows } = await session.query(
        `select has_function_privilege('trunkline_admin', 'trunkline.purge_queue(text)', 'execute') as is_granted
        from trunkline.settings`,
      );
      expect(rows).toEqual([{ is_granted: false }]);
    });

    it.each([
      ['with a queue', `select trunkline.create_queue('earlier')`],
      ['with a topic', `select trunkline.create_topic('earlier')`],
      [
        'on a subscriber',
        `insert into pg_subscription_rel values (1, 'trunkline.messages'::regclass, 'r', null)`,
      ],
    ])('does not repair it %s', async (_what, state) => {
      const session = await begin(state);
      await expect(session.query(repair)).rejects.toThrow('Run `trunkline migrate`');
    });
  });

  it('is not repaired for a role that only manages queues', async () => {
    const session = await begin('select');
    await expect(session.query(`set role trunkline_admin; ${createQueue}`)).rejects.toMatchObject({
      code: 'TQ017',
      message: expect.stringContaining("create_queue when the schema's owner calls it"),
    });
  });

  it('is left alone by the script of an earlier release than its comment names', async () => {
    const session = await begin(reduceToDump);
    await session.query(await buildScript({ ...thisRelease, version: '0.9.9' }));
    expect((await session.query('table trunkline.schema_version')).rows).toEqual([]);
  });
});
