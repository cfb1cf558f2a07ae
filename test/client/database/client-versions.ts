import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import * as mikroOrm from '@mikro-orm/postgresql';
import { drizzle as drizzleOnPg } from 'drizzle-orm/node-postgres';
import { drizzle as drizzleOnPostgresJs } from 'drizzle-orm/postgres-js';
import * as kysely from 'kysely';
import pg from 'pg';
import postgres from 'postgres';
import postgres4 from 'postgres-4';
import { packageDirectory } from '../../../src/config/package.ts';
import type { TestDatabase } from '../../support/database.ts';
import {
  openPool,
  type TestClient,
  useDrizzle,
  useKnex,
  useKysely,
  useMikroOrm,
  usePg,
  usePostgresJs,
  usePrisma7,
  usePrisma8,
  useSequelize,
  useTypeOrm,
} from './clients.ts';

type Use = (
  url: string,
  load: () => ReturnType<NodeJS.Require>,
  require: NodeJS.Require,
) => TestClient;

const quiet = { onnotice() {} };

const current = {
  pg: (url: string) => usePg(openPool(pg, url)),
  Kysely: (url: string) => useKysely(kysely, openPool(pg, url)),
  Drizzle(url: string) {
    const pool = openPool(pg, url);
    return useDrizzle(drizzleOnPg(pool), () => pool.end());
  },
  'Drizzle on postgres.js'(url: string) {
    const client = postgres(url, { ...quiet, transform: postgres.pascal });
    return useDrizzle(drizzleOnPostgresJs(client), () => client.end({ timeout: 0 }));
  },
  'postgres.js': (url: string) =>
    usePostgresJs(postgres(url, { ...quiet, transform: postgres.pascal })),
  'postgres.js 4': (url: string) => usePostgresJs(postgres4(url, quiet) as never),
  Prisma: usePrisma7,
  Knex: useKnex,
  TypeORM: useTypeOrm,
  Sequelize: useSequelize,
  MikroORM: (url: string) => useMikroOrm(mikroOrm, url),
};

/** Opens the clients that are development dependencies. */
export function useCurrentClients({ url }: TestDatabase) {
  return Object.fromEntries(Object.entries(current).map(([name, use]) => [name, use(url)])) as {
    [Name in keyof typeof current]: ReturnType<(typeof current)[Name]>;
  };
}

/** @param project the directory whose `package.json` pins the dependency */
function row(library: string, project: string, dependency: string, use: Use, remark = '') {
  const require = createRequire(join(packageDirectory, project, 'package.json'));
  const { dependencies, devDependencies } = require('./package.json');
  const version: string = { ...dependencies, ...devDependencies }[dependency].split('@').at(-1);
  return {
    library,
    title: `${library} ${version} ${remark}`.trim(),
    isSeparate: project.startsWith('.ci/clients'),
    use({ url }: TestDatabase): TestClient {
      // Node.js would otherwise fall back on the version in a directory above.
      if (!existsSync(join(packageDirectory, project, 'node_modules', dependency))) {
        throw new Error(
          `This test needs ${dependency} in ${project}. docs/internals/testing.md says how to install it.`,
        );
      }
      return use(url, () => require(dependency), require);
    },
  };
}

const onPg: Use = (url, load) => usePg(openPool(load(), url));
const onPgNative: Use = (url, _load, require) => usePg(openPool(require('pg').native, url));
const onKysely: Use = (url, load) => useKysely(load(), openPool(pg, url));
const onPrisma8: Use = (url, _load, require) => usePrisma8(require, url);
const onMikroOrm: Use = (url, load) => useMikroOrm(load(), url);
const onAmbient: Use = (url, load) => useMikroOrm(load(), url, true);

/** Every version that the manual lists or recommends. */
export const clientVersions = [
  row('pg', '.ci/clients', 'pg-8.11', onPg),
  row('pg', '.ci/application', 'pg', onPg),
  row('pg', '.', 'pg', current.pg),
  row('pg-native', '.ci/clients', 'pg-native', onPgNative),
  row('Kysely', '.ci/clients', 'kysely-0.27', onKysely),
  row('Kysely', '.ci/application', 'kysely', onKysely),
  row('Kysely', '.ci/clients', 'kysely-0.28', onKysely),
  row('Kysely', '.ci/clients/older', 'kysely', onKysely),
  row('Kysely', '.', 'kysely', current.Kysely),
  row('Drizzle', '.', 'drizzle-orm', current.Drizzle),
  row('Drizzle', '.', 'drizzle-orm', current['Drizzle on postgres.js'], 'on postgres.js'),
  row('postgres.js', '.', 'postgres', current['postgres.js']),
  row('postgres.js', '.', 'postgres-4', current['postgres.js 4']),
  row('Prisma', '.ci/packages', '@prisma/client', current.Prisma),
  row('Prisma', '.ci/clients', '@prisma/orm-postgres', onPrisma8),
  row('Knex', '.', 'knex', current.Knex),
  row('TypeORM', '.', 'typeorm', current.TypeORM),
  row('Sequelize', '.', 'sequelize', current.Sequelize),
  ...['.', '.ci/clients/older', '.ci/clients'].flatMap((project) => [
    row('MikroORM', project, '@mikro-orm/postgresql', onMikroOrm),
    row('MikroORM', project, '@mikro-orm/postgresql', onAmbient, 'through orm.em'),
  ]),
];

/** The versions of this run. The project `clients` takes those in `.ci/clients`, and `integration` the others. */
export const listedClients = clientVersions.filter(
  ({ isSeparate }) => isSeparate === (process.env.TEST_SEPARATE_CLIENTS === 'true'),
);
