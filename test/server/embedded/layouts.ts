import { execFile } from 'node:child_process';
import { chmod, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { beforeAll, expect, onTestFinished } from 'vitest';
import { startEmbeddedPostgres } from '../../../src/server/embedded/index.ts';
import { fallbackLocation, openRootHome } from '../../../src/server/embedded/locations.ts';
import { isRoot } from '../../../src/server/embedded/run-program.ts';
import { temporaryDirectory } from './temporary-directory.ts';
import { query, startTestPostgres } from './test-postgres.ts';

export const run = promisify(execFile);

export interface Layouts {
  /** As `cp -r` leaves the data directory of 0.1.0. */
  copied(directory: string): Promise<void>;
  /** No password file. Under root, only the cluster belongs to PostgreSQL's account. */
  format1(directory: string): Promise<void>;
}

/** Writes data directories whose database has the queue `kept`. */
export function useLayouts(): Layouts {
  let template = '';

  beforeAll(async () => {
    let cleanUp = async () => {};
    const dataDirectory = await temporaryDirectory((action) => {
      cleanUp = action;
    });
    const postgres = await startEmbeddedPostgres({
      dataDirectory,
      log: () => {},
      settings: { fsync: 'off' },
    });
    await createQueues(postgres.connectionString, ['kept']).finally(postgres.stop);
    template = postgres.path;
    return cleanUp;
  });

  async function copied(directory: string): Promise<void> {
    await run('cp', ['-r', `${template}/.`, directory]);
  }

  return {
    copied,
    async format1(directory) {
      await copied(directory);
      await rm(join(directory, 'password'));
      if (isRoot()) {
        await chmod(directory, 0o711);
        await run('chown', ['-R', 'daemon', join(directory, 'postgresql')]);
      }
    },
  };
}

async function createQueues(url: string, names: string[]): Promise<void> {
  await query(
    url,
    `create schema trunkline; create table trunkline.queues as select unnest('{${names}}'::text[]) as name`,
  );
}

/** Like 0.1.0 in a directory owned by root, creates a database elsewhere and replaces the connection file. */
export async function addFallback(directory: string, queues: string[]): Promise<string> {
  await openRootHome();
  const fallback = fallbackLocation(directory);
  onTestFinished(() => rm(fallback, { recursive: true, force: true }));
  const postgres = await startTestPostgres(fallback);
  await createQueues(postgres.connectionString, queues);
  await postgres.stop();
  await run('mv', [join(fallback, 'connection-url'), directory]);
  return fallback;
}

export async function readQueues(directory: string): Promise<unknown[]> {
  const { connectionString, stop } = await startTestPostgres(directory);
  return (await query(connectionString, 'select name from trunkline.queues').finally(stop)).flat();
}

/** Expects a refusal, and runs the first command that it suggests. */
export async function followAdvice(directory: string, refusal: string): Promise<void> {
  const message = await startTestPostgres(directory).then(() => 'It started.', String);
  expect(message).toContain(refusal);
  await run('sh', ['-c', /^ {2}(.+)$/m.exec(message)?.[1] ?? 'false']);
}
