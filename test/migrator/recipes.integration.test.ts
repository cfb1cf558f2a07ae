import fs, { cp, mkdir, readdir, readFile, symlink, writeFile } from 'node:fs/promises';
import path, { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { transform } from 'esbuild';
import { Kysely, PostgresDialect } from 'kysely';
import { FileMigrationProvider, type Migration, Migrator } from 'kysely/migration';
import { Pool } from 'pg';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Trunkline } from '../../src/client/index.ts';
import { packageDirectory } from '../../src/config/package.ts';
import { migrate } from '../../src/entries/migrate/index.ts';
import { findDatabaseProblem } from '../../src/migrator/installed/compatibility.ts';
import { migrationLock } from '../../src/migrator/locks/migration-locks.ts';
import { migratorName } from '../../src/migrator/migration-connection.ts';
import { createProject, runShell } from '../package/projects.ts';
import { temporaryRole } from '../sql/access/temporary-role.ts';
import { useDatabase } from '../support/database.ts';
import { withoutOwnerWarning } from '../support/owner-warning.ts';
import { openSession } from '../support/sessions.ts';

const page = await readFile(join(packageDirectory, 'docs/reference/sql-script.md'), 'utf8');
const recipes = [...page.matchAll(/^```\w+\n(.*?)^```$/gms)].map(([, code = '']) => code);
const recipeWith = (text: string) =>
  recipes.find((code) => code.includes(text)) ?? expect.unreachable(`No recipe has ${text}.`);

const forNodePgMigrate = useDatabase({ isMigrated: false });
const forKysely = useDatabase({ isMigrated: false });
const mistaken = useDatabase({ isMigrated: false });
const contended = useDatabase();

/** Returns a project with these commands, and an empty folder of migrations. */
async function projectWith(commands: Record<string, string>): Promise<string> {
  const project = await createProject();
  await mkdir(join(project, 'migrations'));
  await mkdir(join(project, 'node_modules/.bin'), { recursive: true });
  for (const [name, target] of Object.entries(commands)) {
    const script = `#!/bin/sh\nexec node '${join(packageDirectory, target)}' "$@"\n`;
    await writeFile(join(project, 'node_modules/.bin', name), script, { mode: 0o755 });
  }
  return project;
}

/** As in a terminal, a command that fails does not stop the next one. */
function paste(recipe: string, project: string) {
  return runShell(`set +e\n${recipe}`, project, {
    DATABASE_URL: forNodePgMigrate.url,
    INSTALLED_VERSION: '0.19.0',
    npm_config_offline: 'true',
  });
}

const nodePgMigrate = { 'node-pg-migrate': 'node_modules/.bin/node-pg-migrate' };

it('fails and leaves no migration without the full package', async () => {
  const writing = recipes.filter((code) => /trunkline sql|cat trunkline\.sql/.test(code));
  expect(writing.length).toBeGreaterThanOrEqual(7);
  const project = await projectWith(nodePgMigrate);
  for (const recipe of writing) {
    await expect(paste(recipe, project), recipe).rejects.toThrow();
  }
  const files = await readdir(project, { recursive: true });
  // psql runs this one at once, so no tool records it.
  expect(files.filter((file) => file.endsWith('.sql'))).toEqual(['indexes.sql']);
});

it("installs and upgrades with node-pg-migrate's recipe", async () => {
  const project = await projectWith({ ...nodePgMigrate, trunkline: 'dist/cli/main.js' });
  await paste(recipeWith('install-trunkline'), project);
  await paste(recipeWith('upgrade-trunkline'), project);
  expect(await findDatabaseProblem(forNodePgMigrate.pool)).toBeUndefined();
  expect((await forNodePgMigrate.pool.query('table pgmigrations')).rows).toHaveLength(2);
});

/** Runs Kysely's recipe, followed by other migrations in the same transaction. */
async function migrateWithKysely(connectionString: string, later: Record<string, Migration> = {}) {
  const migrationFolder = await createProject({ type: 'module' });
  await symlink(join(packageDirectory, 'node_modules'), join(migrationFolder, 'node_modules'));
  const { code } = await transform(recipeWith("from 'kysely'"), { loader: 'ts' });
  await writeFile(join(migrationFolder, '0001_trunkline.js'), code);
  await cp(
    join(packageDirectory, 'dist/trunkline.sql'),
    join(migrationFolder, '0001_trunkline.sql'),
  );
  const files = await new FileMigrationProvider({ fs, path, migrationFolder }).getMigrations();
  const db = new Kysely({ dialect: new PostgresDialect({ pool: new Pool({ connectionString }) }) });
  const provider = { getMigrations: async () => ({ ...files, ...later }) };
  const { error } = await new Migrator({ db, provider }).migrateToLatest();
  await db.destroy();
  expect(error).toBeUndefined();
}

function watchPrinting(): () => string[] {
  const error = vi.spyOn(console, 'error').mockImplementation(() => {});
  onTestFinished(() => error.mockRestore());
  return () =>
    error.mock.calls.map((words) => withoutOwnerWarning(words.join(' '))).filter(Boolean);
}

it("installs with Kysely's recipe, and deploys jobs afterward", async () => {
  await migrateWithKysely(forKysely.url);
  expect(await findDatabaseProblem(forKysely.pool)).toBeUndefined();
  const ship = new Trunkline(forKysely.pool).defineJob('ship', { handler() {} });
  await migrate(forKysely.url, { jobs: [ship] });
  expect(await ship.send({})).toEqual(expect.any(String));
});

it("warns once, and keeps waiting, when migrate is called from one of Kysely's migrations", async () => {
  const printed = watchPrinting();
  // Logins that take the owner's role are how the manual rotates passwords.
  const url = new URL(mistaken.url);
  const owner = await temporaryRole(mistaken.pool);
  await mistaken.pool.query(`grant create on database ${url.pathname.slice(1)} to ${owner};
    grant create on schema public to ${owner}`);
  url.searchParams.set('options', `-c role=${owner}`);
  let migration: Promise<void> | undefined;
  await migrateWithKysely(url.href, {
    '0002_jobs': {
      async up() {
        migration = migrate(url.href);
        await expect.poll(printed).not.toEqual([]);
        // A second warning would follow within a second.
        await sleep(1_500);
      },
    },
  });
  await migration;
  expect(printed()).toEqual([
    expect.stringMatching(/Warning: .* process \d+ .*idle in transaction.* migration tool/),
  ]);
});

it('does not warn of a slow migrator, or of another idle transaction', async () => {
  const [holder, bystander] = [await openSession(contended), await openSession(contended)];
  await holder.query(
    `set application_name = '${migratorName}'; begin; select pg_advisory_xact_lock(${migrationLock})`,
  );
  await bystander.query('begin; select pg_advisory_xact_lock(1)');
  const messages: string[] = [];
  const migration = migrate(contended.url, (message) => messages.push(message));
  await expect.poll(() => messages.join()).toContain('Another server');
  await holder.query('commit');
  await migration;
  expect(withoutOwnerWarning(messages.join('\n'))).not.toContain('Warning');
});
