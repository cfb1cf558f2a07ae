import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { drizzle } from 'drizzle-orm/node-postgres';
import { migrate as migrateWithDrizzle } from 'drizzle-orm/node-postgres/migrator';
import { afterEach, expect, it } from 'vitest';
import { packageDirectory } from '../../src/config/package.ts';
import { buildScript } from '../../src/migrator/script/script.ts';
import { temporaryDirectory } from '../server/embedded/temporary-directory.ts';
import { useDatabase } from '../support/database.ts';
import { prerequisite } from '../support/prerequisites.ts';
import { isRunnable, startProgram } from '../support/programs.ts';
import { pythonWith } from '../support/python.ts';
import { describeSchema } from '../support/schema-description.ts';

/** Runs the unmodified script in each tool, with the examples of the reference. */

const script = await buildScript();
const page = await readFile(join(packageDirectory, 'docs/reference/sql-script.md'), 'utf8');
const otherTools = await readFile(join(packageDirectory, 'docs/guides/orms.md'), 'utf8');
const database = useDatabase({ isMigrated: false });
const migrated = useDatabase();
const django = pythonWith('django, psycopg');
const alembic = pythonWith('alembic, psycopg');

afterEach(() =>
  database.pool.query(
    'drop schema if exists trunkline cascade; drop table if exists django_migrations',
  ),
);

function exampleOf(tool: string): string {
  const section = page.split(`\n### ${tool}\n`)[1] ?? '';
  return /^```\w+\n(.*?)^```$/ms.exec(section)?.[1] ?? '';
}

async function writeProject(files: Record<string, string>): Promise<string> {
  const directory = await temporaryDirectory();
  for (const [name, text] of Object.entries(files)) {
    await mkdir(dirname(join(directory, name)), { recursive: true });
    await writeFile(join(directory, name), text);
  }
  return directory;
}

async function run(cwd: string, command = '', ...words: string[]): Promise<void> {
  const program = startProgram(command, words, { cwd, databaseUrl: database.url });
  expect(await program.ended, program.output().slice(0, 4000)).toBe(0);
}

/** Function bodies are compared too, so this fails if a tool has rewritten a single character. */
async function expectInstalled(): Promise<void> {
  expect(await describeSchema(database.pool)).toEqual(await describeSchema(migrated.pool));
}

it.runIf(prerequisite('psql', isRunnable('psql', '--version')))('installs with psql', async () => {
  await run(await writeProject({ 'trunkline.sql': script }), 'sh', '-c', exampleOf('psql'));
  await expectInstalled();
});

it.runIf(prerequisite('Django', django !== undefined))(
  "installs with Django's RunSQL",
  async () => {
    const project = await writeProject({
      'settings.py': `import os
from psycopg.conninfo import conninfo_to_dict
options = conninfo_to_dict(os.environ["DATABASE_URL"])
INSTALLED_APPS = ["shop"]
DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql", "NAME": options.pop("dbname"), "OPTIONS": options}}`,
      'shop/migrations/__init__.py': '',
      'shop/migrations/0001_trunkline.py': exampleOf('Django'),
      'shop/migrations/0001_trunkline.sql': script,
    });
    await run(project, django, '-m', 'django', 'migrate', '--settings=settings');
    await expectInstalled();
  },
);

it.runIf(prerequisite('Alembic', alembic !== undefined))('installs with Alembic', async () => {
  const project = await writeProject({
    'alembic.ini': '[alembic]\nscript_location = .',
    'env.py': `import os, psycopg
from alembic import context
from sqlalchemy import MetaData, create_engine
target_metadata = MetaData()
engine = create_engine("postgresql+psycopg://", creator=lambda: psycopg.connect(os.environ["DATABASE_URL"]))
with engine.connect() as connection:
    ${/^context\.configure\(.*?^\)/ms.exec(otherTools)}
    with context.begin_transaction():
        context.run_migrations()`,
    'versions/trunkline.py': `${exampleOf('Alembic')}\nrevision, down_revision = "1", None`,
    'versions/trunkline.sql': script,
  });
  await run(project, alembic, '-m', 'alembic', 'upgrade', 'head');
  await expectInstalled();
  // This fails if autogenerate would change anything.
  await run(project, alembic, '-m', 'alembic', 'check');
});

it("installs with Drizzle's migrations", async () => {
  const migrationsFolder = await writeProject({
    'meta/_journal.json': JSON.stringify({
      entries: [{ idx: 0, when: 1, tag: '0000_trunkline', breakpoints: true }],
    }),
    '0000_trunkline.sql': script,
  });
  await migrateWithDrizzle(drizzle(database.pool), { migrationsFolder });
  await expectInstalled();
});
