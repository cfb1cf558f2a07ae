import { execFile } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { packageDirectory } from '../../src/config/package.ts';
import { findDatabaseProblem } from '../../src/migrator/installed/compatibility.ts';
import { migrate } from '../../src/migrator/migrate.ts';
import { thisRelease } from '../../src/migrator/release.ts';
import { buildScript } from '../../src/migrator/script/script.ts';
import { type TestDatabase, useDatabase } from '../support/database.ts';
import { makeRelease } from '../upgrades/made-up-release.ts';

const application = useDatabase({ isMigrated: false });
const mistaken = useDatabase({ isMigrated: false });

async function up({ url }: TestDatabase, directory: string, ...flags: string[]): Promise<void> {
  const program = join(packageDirectory, 'node_modules/.bin/node-pg-migrate');
  await promisify(execFile)(program, ['up', '--no-verbose', '-m', directory, ...flags], {
    env: { ...process.env, DATABASE_URL: url },
  });
}

it("installs and upgrades the schema with scripts among an application's migrations", async () => {
  const directory = await mkdtemp(join(tmpdir(), 'trunkline-migrations-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  await writeFile(join(directory, '1_install-trunkline.sql'), await buildScript());
  await writeFile(
    join(directory, '2_orders.sql'),
    `select trunkline.create_queue('orders'), trunkline.send('orders', 'kept')`,
  );
  await up(application, directory);
  expect(await findDatabaseProblem(application.pool)).toBeUndefined();

  const next = await makeRelease({ version: '99.0.0' }, (files) =>
    files.write('9001_next.sql', 'alter table trunkline.messages add column note text;'),
  );
  await writeFile(join(directory, '3_upgrade-trunkline.sql'), await buildScript(next));
  await up(application, directory);
  const { rows } = await application.pool.query(
    `select version, body from trunkline.schema_version, trunkline.receive_message('orders')`,
  );
  expect(rows).toEqual([{ version: '99.0.0', body: 'kept' }]);
});

it('names the cause and the remedy after node-pg-migrate has run the numbered migrations alone', async () => {
  const flags = ['--ignore-pattern', 'README.md', '-s', 'trunkline', '--create-schema'];
  await up(mistaken, thisRelease.migrationsDirectory, ...flags);
  const remedy = 'drop schema trunkline cascade';
  await expect(migrate(mistaken.url)).rejects.toThrow(
    new RegExp(`no functions.*node-pg-migrate.*${remedy}`),
  );
  expect(await findDatabaseProblem(mistaken.pool)).toContain(remedy);
  await expect(mistaken.pool.query(await buildScript())).rejects.toThrow(remedy);

  // A restore of the tables alone has queues.
  await mistaken.pool.query(
    `insert into trunkline.queues (account_id, name) values ('000000000000', 'restored')`,
  );
  await expect(migrate(mistaken.url)).rejects.not.toThrow(remedy);

  await mistaken.pool.query(remedy);
  await migrate(mistaken.url);
  expect(await findDatabaseProblem(mistaken.pool)).toBeUndefined();

  // A schema that has only lost its history may hold messages.
  await mistaken.pool.query('drop table trunkline.schema_migrations');
  await expect(migrate(mistaken.url)).rejects.not.toThrow(remedy);
});
