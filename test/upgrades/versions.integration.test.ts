import { afterEach, describe, expect, it } from 'vitest';
import { version } from '../../src/config/package.ts';
import { findDatabaseProblem } from '../../src/migrator/installed/compatibility.ts';
import { isOfLaterVersion } from '../../src/migrator/installed/installed-schema.ts';
import { migrate } from '../../src/migrator/migrate.ts';
import { thisRelease } from '../../src/migrator/release.ts';
import {
  runServerProcess,
  startServerProcess,
  useCompiledServer,
} from '../support/compiled-server.ts';
import { useDatabase } from '../support/database.ts';
import { useServer } from '../support/server.ts';
import { makeRelease } from './made-up-release.ts';
import { readFixture, restore } from './releases/0.3.0/fixture.ts';

const database = useDatabase();
const server = useServer(database);
const compiled = useCompiledServer();

afterEach(async () => {
  await database.pool.query(
    `delete from trunkline.schema_migrations where name = '9001_next';
    update trunkline.schema_version set version = '${version}', oldest_server_version = '${version}'`,
  );
  await migrate(database.url);
});

/** Brings the schema up to date with a later version. */
async function installLater(oldestServerVersion: string): Promise<void> {
  const later = await makeRelease({ version: '99.2.0', oldestServerVersion }, async (files) => {
    await files.write('9001_next.sql', 'create table if not exists trunkline.next_table ();');
    await files.remove('views/queue_history.sql');
  });
  await migrate(database.url, () => {}, { release: later });
}

async function views(): Promise<unknown[]> {
  const { rows } = await database.pool.query(
    `select relname from pg_class
    where relnamespace = 'trunkline'::regnamespace and relkind = 'v' order by relname`,
  );
  return rows;
}

it('orders versions by their numbers, and pre-releases before their release', () => {
  const ordered = ['0.9.0', '0.10.0-rc.2', '0.10.0-rc.10', '0.10.0', '0.10.1', '1.0.0'];
  for (const [index, version] of ordered.entries()) {
    const later = ordered.filter((other) =>
      isOfLaterVersion({ version: other, oldestServerVersion: other }, { ...thisRelease, version }),
    );
    expect(later).toEqual(ordered.slice(index + 1));
  }
});

describe('On a schema of a later version that works with this one', () => {
  it('keeps a running server healthy, starts another, and leaves the schema as it is', async () => {
    await installLater(version);
    const response = await fetch(`${server.url}/health`);
    expect({ status: response.status, body: await response.json() }).toEqual({
      status: 200,
      body: { status: 'ok' },
    });

    const before = await views();
    const started = await startServerProcess(compiled, { DATABASE_URL: database.url });
    expect((await fetch(`${started.url}/health`)).status).toBe(200);
    expect(started.output()).toContain(
      `The schema was installed by Trunkline 99.2.0, which still works with ${version}.`,
    );
    await started.kill('SIGTERM');
    expect(await views()).toEqual(before);
  });
});

describe('On a schema of a later version that does not work with this one', () => {
  it('reports the version in the health of a running server, and starts no other', async () => {
    await installLater('99.1.0');
    const response = await fetch(`${server.url}/health`);
    expect({ status: response.status, body: await response.json() }).toEqual({
      status: 503,
      body: {
        status: 'unavailable',
        reason:
          'The database schema was migrated by Trunkline 99.2.0 and does not support servers before 99.1.0. Upgrade this server.',
      },
    });

    await expect(migrate(database.url)).rejects.toThrow(
      `The database's schema is newer than this Trunkline ${version}: it was migrated by 99.2.0 and does not support servers before 99.1.0.`,
    );
  });
});

it('asks for the migration of the previous release, although no table differs', async () => {
  await database.pool.query('update trunkline.schema_version set version = $1', [
    thisRelease.oldestServerVersion,
  ]);
  expect(await findDatabaseProblem(database.pool)).toContain('`trunkline migrate`');
});

describe('On a schema from before the oldest supported server', () => {
  const old = useDatabase({ isMigrated: false });

  it('does not start a server, and asks for the command instead of migrating', async () => {
    await restore(old.url, readFixture(0).dump);
    expect(await runServerProcess(compiled, { DATABASE_URL: old.url })).toEqual({
      exitCode: 1,
      output: expect.stringMatching(/Trunkline 0\.3\.0.*Stop all old servers.*`trunkline migrate`/),
    });
    const { rows } = await old.pool.query('select version from trunkline.schema_version');
    expect(rows).toEqual([{ version: '0.3.0' }]);
  });
});
