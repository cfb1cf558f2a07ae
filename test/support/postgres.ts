import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PostgreSqlContainer } from '@testcontainers/postgresql';
import { Client } from 'pg';
import { getContainerRuntimeClient, Wait } from 'testcontainers';
import type { TestProject } from 'vitest/node';
import { migrate } from '../../src/migrator/migrate.ts';
import { startEmbeddedPostgres } from '../../src/server/embedded/index.ts';

/**
 * One PostgreSQL for the tests of a project: TEST_DATABASE_URL, else a container where a Docker engine answers, else
 * the embedded one. In it one migrated template, from which every test file copies a database of its own.
 */

declare module 'vitest' {
  interface ProvidedContext {
    /** A database for administration; test files create theirs beside it. */
    administrationUrl: string;
    templateName: string;
  }
}

interface Postgres {
  description: string;
  url: string;
  stop(): Promise<void>;
}

const image = 'postgres:18-alpine';
const commonSettings = {
  // Tests do not outlive the machine, so nothing needs to reach the disk.
  fsync: 'off',
  synchronous_commit: 'off',
  full_page_writes: 'off',
  // Four files run at once, and some open a hundred connections.
  max_connections: '500',
};

/** Page counts must not depend on when a background process runs. A test that needs a vacuum runs it itself. */
const costSettings = {
  // Autovacuum replaces cached plans, and its snapshots keep dead rows from being pruned.
  autovacuum: 'off',
  // Until the WAL writer has flushed a commit, scans cannot mark index entries as dead, nor vacuum pages as all-visible.
  synchronous_commit: 'on',
};

/** The other projects keep PostgreSQL's default, because prepared transactions disable the bell. */
const preparedSettings = { max_prepared_transactions: '10' };

type Settings = Record<string, string>;

async function startContainer(settings: Settings): Promise<Postgres | undefined> {
  try {
    await getContainerRuntimeClient();
  } catch (error) {
    if (process.env.REQUIRE_CONTAINER === 'true') {
      throw error;
    }
    return undefined;
  }
  // An engine that is there but cannot start the container is a failure: falling back without a word would
  // test something else than was asked for.
  const flags = Object.entries(settings).flatMap(([name, value]) => ['-c', `${name}=${value}`]);
  const container = await new PostgreSqlContainer(image)
    .withCommand(['postgres', ...flags])
    // The default health check would start a process four times a second until the tests end.
    // @ts-expect-error Docker accepts NONE, but Testcontainers' type omits it.
    .withHealthCheck({ test: ['NONE'] })
    // The first message comes from the temporary server that initializes the database.
    .withWaitStrategy(
      Wait.forAll([
        Wait.forLogMessage('database system is ready to accept connections', 2),
        Wait.forListeningPorts(),
      ]),
    )
    .start();
  return {
    description: `${image} in a container`,
    url: container.getConnectionUri(),
    async stop() {
      await container.stop();
    },
  };
}

async function startEmbedded(settings: Settings): Promise<Postgres> {
  const directory = await mkdtemp(join(tmpdir(), 'trunkline-test-'));
  const embedded = await startEmbeddedPostgres({
    dataDirectory: directory,
    log: () => {},
    settings,
  });
  return {
    description: 'embedded PostgreSQL',
    url: embedded.connectionString,
    async stop() {
      await embedded.stop();
      await rm(directory, { recursive: true, force: true });
    },
  };
}

/** Returns the server that the environment names for a project, if any. */
function findGivenPostgres(projectName: string): Postgres | undefined {
  const variable =
    projectName === 'prepared' && process.env.TEST_PREPARED_DATABASE_URL
      ? 'TEST_PREPARED_DATABASE_URL'
      : 'TEST_DATABASE_URL';
  const url = process.env[variable];
  return url ? { description: variable, url, stop: async () => {} } : undefined;
}

/** Comes close to `costSettings` on a server whose settings are not ours to change. */
async function excludeFromAutovacuum(connectionString: string): Promise<void> {
  const client = new Client({ connectionString });
  await client.connect();
  const { rows } = await client.query<{ name: string }>(
    `select oid::regclass as name from pg_class where relnamespace = 'trunkline'::regnamespace and relkind = 'r'`,
  );
  for (const { name } of rows) {
    await client.query(`alter table ${name} set (autovacuum_enabled = false)`);
  }
  await client.end();
}

export default async function setup(project: TestProject): Promise<() => Promise<void>> {
  const settings = {
    ...commonSettings,
    ...(project.name === 'costs' && costSettings),
    ...(project.name === 'prepared' && preparedSettings),
  };
  const given = findGivenPostgres(project.name);
  const postgres = given ?? (await startContainer(settings)) ?? (await startEmbedded(settings));
  const templateName = `trunkline_template_${project.name}_${process.pid}`;
  const administration = new Client({ connectionString: postgres.url });
  await administration.connect();
  const { rows } = await administration.query('show server_version');
  process.stdout.write(`Tests run on ${postgres.description}, ${rows[0].server_version}.\n`);

  if (!given) {
    // Hashing the password 4,096 times takes as long as the rest of a connection's startup.
    const password = decodeURIComponent(new URL(postgres.url).password);
    await administration.query(
      `set scram_iterations = 1; alter role current_user password ${administration.escapeLiteral(password)}`,
    );
  }

  // Whatever the server's default is.
  await administration.query(
    `create database ${templateName} template template0 encoding 'UTF8' locale 'C'`,
  );
  const templateUrl = new URL(postgres.url);
  templateUrl.pathname = `/${templateName}`;
  await migrate(templateUrl.href);
  if (project.name === 'costs' && given) {
    await excludeFromAutovacuum(templateUrl.href);
  }
  project.provide('administrationUrl', postgres.url);
  project.provide('templateName', templateName);

  // A signal skips this. Testcontainers' Ryuk then removes the container, and the embedded PostgreSQL stops by itself.
  return async () => {
    try {
      const { rows: left } = await administration.query<{ datname: string }>(
        `select datname from pg_database where datname like 'trunkline_test_${project.name}_${process.pid}\\_%'`,
      );
      await administration.query(`drop database ${templateName} with (force)`);
      for (const { datname } of left) {
        await administration.query(`drop database ${datname} with (force)`);
      }
      if (left.length > 0) {
        throw new Error(
          `Tests left databases behind: ${left.map((row) => row.datname).join(', ')}`,
        );
      }
    } finally {
      await administration.end();
      await postgres.stop();
    }
  };
}
