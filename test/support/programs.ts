import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { dirname, resolve } from 'node:path';
import { onTestFinished } from 'vitest';
import { useCompiledServer } from './compiled-server.ts';

/** Programs in processes of their own, as users of the package and of a server run them. */

const repository = resolve(import.meta.dirname, '../..');

export interface CompiledPackage {
  /** Where programs find `trunkline` by its name. The examples are there too. */
  directory: string;
}

/** Finds the package that was built before the tests. */
export function useCompiledPackage(): CompiledPackage {
  const compiled = useCompiledServer();
  return {
    get directory() {
      return dirname(dirname(compiled.main));
    },
  };
}

export interface Program {
  child: ChildProcess;
  /** What it printed to either stream so far. */
  output(): string;
  /** Its exit code, or null when a signal ended it. */
  ended: Promise<number | null>;
}

/** Starts a program, which is killed after the test if it still runs. */
export function startProgram(
  command: string,
  arguments_: readonly string[],
  options: {
    cwd?: string;
    databaseUrl?: string;
    environment?: NodeJS.ProcessEnv;
    hasInput?: boolean;
  } = {},
): Program {
  const child = spawn(command, arguments_, {
    cwd: options.cwd ?? repository,
    env: { ...process.env, DATABASE_URL: options.databaseUrl ?? '', ...options.environment },
    stdio: [options.hasInput ? 'pipe' : 'ignore', 'pipe', 'pipe'],
  });
  let printed = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream?.setEncoding('utf8').on('data', (text: string) => {
      printed += text;
    });
  }
  const ended = once(child, 'close').then(() => child.exitCode);
  onTestFinished(async () => {
    child.kill('SIGKILL');
    await ended;
  });
  return { child, output: () => printed, ended };
}

export function isRunnable(program: string, ...arguments_: string[]): boolean {
  return spawnSync(program, arguments_, { stdio: 'ignore' }).status === 0;
}

/** Credentials and region of AWS tools, and nothing of the machine's own configuration. */
export function awsEnvironment(endpoint: string): NodeJS.ProcessEnv {
  return {
    PATH: process.env.PATH,
    HOME: process.env.HOME,
    AWS_ACCESS_KEY_ID: 'test',
    AWS_SECRET_ACCESS_KEY: 'test',
    AWS_DEFAULT_REGION: 'us-east-1',
    AWS_CONFIG_FILE: '/dev/null',
    AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_ENDPOINT_URL: endpoint,
    AWS_PAGER: '',
  };
}

/** What a program printed, and how it ended. */
export interface Outcome {
  status: number | null;
  output: string;
  errors: string;
}

export function runWithAws(
  endpoint: string,
  program: string,
  arguments_: readonly string[],
): Promise<Outcome> {
  return new Promise((resolve, reject) => {
    const child = spawn(program, arguments_, {
      env: awsEnvironment(endpoint),
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    const outcome: Outcome = { status: null, output: '', errors: '' };
    child.stdout.setEncoding('utf8').on('data', (text) => {
      outcome.output += text;
    });
    child.stderr.setEncoding('utf8').on('data', (text) => {
      outcome.errors += text;
    });
    child.on('error', reject);
    child.on('close', (status) => resolve({ ...outcome, status }));
  });
}
