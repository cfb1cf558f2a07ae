import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chown, mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Client } from 'pg';
import { chooseAccount } from '../../src/server/embedded/data-directory.ts';
import { findPrograms } from '../../src/server/embedded/programs.ts';
import { runProgram, spawnOptions } from '../../src/server/embedded/run-program.ts';
import { findFreePort, ownSession } from '../harness/child-process.ts';
import type { CloseAtEnd } from '../harness/closers.ts';
import { backendPid } from '../harness/postgres.ts';

/** Returns the instructions that a backend has run for the work. */
export type Count = (work: () => Promise<unknown>) => Promise<number>;

export interface Cluster {
  urlOf(database: string): string;
  /** Restarts the server under callgrind, where migrating would take minutes. */
  startCounting(): Promise<void>;
  counterFor(client: Client): Promise<Count>;
}

export const valgrindMissingNote =
  'No instructions were counted, because valgrind is not on the path.';

export async function hasValgrind(): Promise<boolean> {
  return (await runProgram('valgrind', ['--version'], {})).hasSucceeded;
}

/** Starts an embedded PostgreSQL that does nothing in the background. */
export async function startCluster(closeAtEnd: CloseAtEnd): Promise<Cluster> {
  const account = await chooseAccount();
  const programs = await findPrograms(account, () => {});
  const directory = await mkdtemp(join(tmpdir(), 'trunkline-instructions-'));
  closeAtEnd(() => rm(directory, { recursive: true, force: true }));
  if (account !== undefined) {
    await chown(directory, account.uid, account.gid);
  }
  const options = spawnOptions(account, directory);
  const initdb = '-D data -U postgres -A trust -E UTF8 --no-sync'.split(' ');
  const { hasSucceeded, output } = await runProgram(join(programs, 'initdb'), initdb, options);
  if (!hasSucceeded) {
    throw new Error(output);
  }
  const port = await findFreePort();
  const urlOf = (database: string): string => `postgres://postgres@127.0.0.1:${port}/${database}`;
  const postgres = [join(programs, 'postgres'), '-D', 'data', '-h', '127.0.0.1', '-p', `${port}`];
  const settings = [
    '--unix_socket_directories=',
    '--fsync=off',
    '--autovacuum=off',
    '--full_page_writes=off',
    '--checkpoint_timeout=1h',
    '--io_method=sync',
  ];

  async function start([command = '', ...words]: string[]): Promise<() => Promise<void>> {
    const server = spawn(command, words, { ...options, ...ownSession, stdio: 'ignore' });
    const ended = once(server, 'exit');
    const stop = async (): Promise<void> => {
      server.kill('SIGINT');
      await ended;
    };
    closeAtEnd(stop);
    for (;;) {
      const client = new Client(urlOf('postgres'));
      try {
        await client.connect();
        await client.end();
        return stop;
      } catch (error) {
        if (server.exitCode !== null || server.signalCode !== null) {
          throw new Error(`${command} did not start.`, { cause: error });
        }
      }
      await sleep(200);
    }
  }

  const stop = await start([...postgres, ...settings]);
  return {
    urlOf,
    async startCounting() {
      await stop();
      await start([
        'valgrind',
        '--tool=callgrind',
        '--callgrind-out-file=profile.%p',
        '--dump-line=no',
        '--dump-before=pg_backend_pid',
        // Statistics are flushed by the clock, so they are left out.
        '--toggle-collect=pgstat_report_stat',
        '--collect-atstart=yes',
        ...postgres,
        ...settings,
      ]);
    },
    async counterFor(client) {
      let profiles = 0;
      async function endProfile(): Promise<number> {
        const file = join(directory, `profile.${await backendPid(client)}.${++profiles}`);
        const profile = await readFile(file, 'utf8');
        await rm(file);
        return Number(/^(?:summary|totals): (\d+)/m.exec(profile)?.[1]);
      }
      await endProfile();
      await endProfile();
      const overhead = await endProfile();
      return async (work) => {
        await endProfile();
        await work();
        return (await endProfile()) - overhead;
      };
    },
  };
}
