import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { type Cluster, clusterName } from './cluster.ts';
import { writePrivateFile } from './private-file.ts';
import { quote, runProgram, spawnOptions } from './run-program.ts';

/**
 * Starts PostgreSQL, prints its process id, and stops it at the end of standard input: when Trunkline closes it or is
 * gone, also after SIGKILL. The time limit of the start is a day, since PostgreSQL may have to recover its data. The
 * last resort is for a PostgreSQL that does not stop, or whose directory was deleted.
 */
const script = `
  trap '' HUP INT PIPE TERM
  "$1/pg_ctl" start --silent --wait --timeout=86400 --pgdata=${clusterName} --log=postgres.log --options="$2" || exit
  read -r pid < ${clusterName}/postmaster.pid
  echo "$pid"
  read -r end
  "$1/pg_ctl" stop --silent --mode=fast --wait --timeout=30 --pgdata=${clusterName} || kill -QUIT "$pid"
`;

const watchIntervalMs = 1_000;

/** Stands before the process id of the owner in `cluster_name`. The titles of PostgreSQL's processes have it too. */
const ownerPrefix = 'trunkline of process ';

const logName = 'postgres.log';
const tailLines = 15;

/** PostgreSQL did not start. The message is the end of its log. */
export class StartFailure extends Error {}

export interface PostgresServer {
  /** Resolves when PostgreSQL has ended without `stop`. */
  ended: Promise<void>;
  /** Stops PostgreSQL. The data is complete on disk then. May be called twice. */
  stop(): Promise<void>;
}

/**
 * Starts PostgreSQL, with settings that replace those in its files.
 *
 * @throws {StartFailure}
 */
export async function startServer(
  cluster: Cluster,
  settings: Record<string, string>,
  signal: AbortSignal,
): Promise<PostgresServer> {
  const { path, programs, account } = cluster;
  await rename(logFile(cluster), `${logFile(cluster)}.old`).catch(() => {});
  // The account may not be allowed to create files in the directory.
  await writePrivateFile(logFile(cluster), '', { account, mustSync: false });
  const all = { ...settings, cluster_name: `${ownerPrefix}${process.pid}` };
  // pg_ctl passes its options through a shell.
  const options = Object.entries(all).map(([name, value]) => `-c ${name}=${quote(value)}`);
  signal.throwIfAborted();
  const guard = spawn('/bin/sh', ['-c', script, 'sh', programs, options.join(' ')], {
    ...spawnOptions(account, path),
    // The shell has a session of its own, since Ctrl-C reaches every process of the terminal's session.
    detached: true,
  });
  let errors = '';
  guard.stderr.on('data', (text: Buffer) => {
    errors += text;
  });
  const guardEnded = once(guard, 'close');
  const cutShort = () => {
    guard.stdin.end();
    void controlServer(cluster, 'stop', '--mode=fast', '--no-wait');
  };
  signal.addEventListener('abort', cutShort);
  const [output]: unknown[] = await Promise.race([once(guard.stdout, 'data'), guardEnded]);
  signal.removeEventListener('abort', cutShort);
  if (signal.aborted) {
    await guardEnded;
    throw signal.reason;
  }
  if (!Buffer.isBuffer(output)) {
    throw new StartFailure(await readLogTail(cluster, errors));
  }
  const watched = watch(Number(output));
  return {
    ended: watched.ended,
    async stop() {
      watched.close();
      guard.stdin.end();
      await guardEnded;
    },
  };
}

function watch(pid: number): { ended: Promise<void>; close(): void } {
  const { promise: ended, resolve } = Promise.withResolvers<void>();
  const timer = setInterval(() => {
    if (!isProcess(pid)) {
      clearInterval(timer);
      resolve();
    }
  }, watchIntervalMs);
  return { ended, close: () => clearInterval(timer) };
}

export function isProcess(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    // With any other error the process exists, and belongs to another user.
    return !(error instanceof Error && 'code' in error && error.code === 'ESRCH');
  }
}

/** Returns the process ids of the PostgreSQL that runs, and of the Trunkline that started it. */
export async function findRunning(
  cluster: Cluster,
): Promise<{ pid: number; owner: number | undefined } | undefined> {
  const { hasSucceeded, output } = await controlServer(cluster, 'status');
  if (!hasSucceeded) {
    return undefined;
  }
  const [, pid] = /PID: (\d+)/.exec(output) ?? [];
  const [, owner] = new RegExp(`"cluster_name=${ownerPrefix}(\\d+)"`).exec(output) ?? [];
  return { pid: Number(pid), owner: owner === undefined ? undefined : Number(owner) };
}

export function logFile({ path }: Cluster): string {
  return join(path, logName);
}

function controlServer({ programs, path, account }: Cluster, action: string, ...options: string[]) {
  return runProgram(
    join(programs, 'pg_ctl'),
    [action, `--pgdata=${clusterName}`, ...options],
    spawnOptions(account, path),
  );
}

async function readLogTail(cluster: Cluster, otherwise: string): Promise<string> {
  const log = await readFile(logFile(cluster), 'utf8').catch(() => '');
  return log.trim().split('\n').slice(-tailLines).join('\n') || otherwise.trim();
}
