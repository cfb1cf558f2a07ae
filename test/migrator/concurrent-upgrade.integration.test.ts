import { Client, Pool } from 'pg';
import { beforeAll, expect, it } from 'vitest';
import { checkSchema } from '../../src/admin/doctor/schema.ts';
import { readConfig } from '../../src/config/config.ts';
import { findDatabaseProblem } from '../../src/migrator/installed/compatibility.ts';
import { readInstalled } from '../../src/migrator/installed/installed-schema.ts';
import { checksumOf } from '../../src/migrator/installed/schema-stamp.ts';
import { previewMigration } from '../../src/migrator/migration-plan.ts';
import { thisRelease } from '../../src/migrator/release.ts';
import { useDatabase } from '../support/database.ts';

const database = useDatabase();
const changedFile = 'views/queue_history';
let files: { name: string; checksum: string }[];

beforeAll(async () => {
  files = (await database.pool.query('select name, checksum from trunkline.installed_files')).rows;
});

/** Commits the bookkeeping of a version. Every other version differs from this one in one file. */
async function install(version: string): Promise<void> {
  const suffix = version === thisRelease.version ? '' : version;
  const installed = files.map(({ name, checksum }) => ({
    name,
    checksum: name === changedFile ? checksum + suffix : checksum,
  }));
  const checksum = installed.find(({ name }) => name === changedFile)?.checksum;
  await database.pool.query(
    `update trunkline.schema_version set version = '${version}';
    update trunkline.installed_files set checksum = '${checksum}' where name = '${changedFile}';
    comment on table trunkline.installed_files is 'Installed by Trunkline ${version}, checksum ${checksumOf(installed)}.'`,
  );
}

/** Reads once for each of the reader's statements, with the upgrade committing just before that statement. */
async function readDuringUpgrade<Result>(
  [from, to]: [string, string],
  read: (pool: Pool) => Promise<Result>,
): Promise<{ before: Result; after: Result; during: Result[] }> {
  let statementsLeft = 0;
  class InterruptedClient extends Client {
    override query(...parameters: unknown[]): never {
      statementsLeft -= 1;
      const upgrade = statementsLeft === 0 ? install(to) : Promise.resolve();
      return upgrade.then(() => Reflect.apply(super.query, this, parameters)) as never;
    }
  }
  const pool = new Pool({ connectionString: database.url, Client: InterruptedClient });
  const results: Result[] = [];
  try {
    do {
      await install(from);
      statementsLeft = results.length + 1;
      results.push(await read(pool));
    } while (statementsLeft <= 0);
  } finally {
    await pool.end();
  }
  expect(results.length).toBeGreaterThan(2);
  return { after: results[0] as Result, before: results.at(-1) as Result, during: results };
}

function withClient<Result>(read: (client: Client) => Promise<Result>) {
  return async (pool: Pool) => {
    const client = await pool.connect();
    return await read(client as never).finally(() => client.release());
  };
}

it('keeps a server healthy whenever the next version commits', async () => {
  const { during } = await readDuringUpgrade([thisRelease.version, '99.0.0'], findDatabaseProblem);
  expect(new Set(during)).toEqual(new Set([undefined]));
});

it('keeps doctor from reporting a problem', async () => {
  const { during } = await readDuringUpgrade([thisRelease.version, '99.0.0'], (pool) =>
    checkSchema({ pool, config: readConfig({}) } as never),
  );
  expect(during.flat().filter(({ level }) => level !== 'ok')).toEqual([]);
});

it('shows in a dry run what was due either before the upgrade or after it', async () => {
  const { before, after, during } = await readDuringUpgrade(
    ['0.5.0', thisRelease.version],
    withClient(async (client) =>
      String((await previewMigration(client, () => {})).match(/^-- File: .*/gm) ?? ''),
    ),
  );
  expect(before).toContain(changedFile);
  expect(after).toBe('');
  expect(new Set(during)).toEqual(new Set([before, after]));
});

it("reads the bookkeeping of one version while a subscription applies the publisher's upgrade", async () => {
  const { during } = await readDuringUpgrade(['0.5.0', '99.0.0'], withClient(readInstalled));
  for (const { version, files } of during) {
    expect(files.find(({ name }) => name === changedFile)?.checksum).toContain(version);
  }
});
