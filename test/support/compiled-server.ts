import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, mkdtemp, rm, symlink } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { afterAll, beforeAll, onTestFinished } from 'vitest';

/** The server as it is started in production: compiled, in a process of its own. */

const repository = resolve(import.meta.dirname, '../..');

export interface CompiledServer {
  main: string;
  /** The file of the command `trunkline`. */
  command: string;
}

/** Finds the server that was built before the tests. Each test file has a path of its own, to know its processes by. */
export function useCompiledServer(): CompiledServer {
  const compiled: CompiledServer = { main: '', command: '' };
  let directory = '';

  beforeAll(async () => {
    const cache = join(repository, 'node_modules/.cache');
    await mkdir(cache, { recursive: true });
    directory = await mkdtemp(join(cache, 'trunkline-test-'));
    for (const name of ['dist', 'examples', 'migrations', 'package.json']) {
      await symlink(join(repository, name), join(directory, name));
    }
    compiled.main = join(directory, 'dist/main.js');
    compiled.command = join(directory, 'dist/cli/main.js');
  });

  afterAll(async () => {
    await rm(directory, { recursive: true, force: true });
  });

  return compiled;
}

export interface ServerProcess {
  url: string;
  pid: number;
  /** Everything that it printed so far. */
  output(): string;
  /** Resolves with the exit code, or null when the signal ended it, once its output is closed too. */
  kill(signal: NodeJS.Signals): Promise<number | null>;
}

interface Started {
  child: ChildProcess;
  output(): string;
  hasEnded: Promise<unknown>;
}

const inherited = { PATH: process.env.PATH, NODE_COMPILE_CACHE: process.env.NODE_COMPILE_CACHE };

export function spawnServer(
  { main }: CompiledServer,
  environment: Record<string, string>,
): Started {
  const child = spawn(process.execPath, [main], {
    env: {
      ...inherited,
      PORT: '0',
      LOG_LEVEL: 'warn',
      ...(process.env['PGOPTIONS'] && { PGOPTIONS: process.env['PGOPTIONS'] }),
      ...environment,
    },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let printed = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream?.on('data', (chunk: Buffer) => {
      printed += chunk.toString('utf8');
    });
  }
  return { child, output: () => printed, hasEnded: once(child, 'close') };
}

const pollMs = 20;

/** Resolves when the server listens. It is ended after the test, as a shutdown would. */
export async function startServerProcess(
  compiled: CompiledServer,
  environment: Record<string, string>,
): Promise<ServerProcess> {
  const { child, output, hasEnded } = spawnServer(compiled, environment);
  const kill = async (signal: NodeJS.Signals) => {
    child.kill(signal);
    await hasEnded;
    return child.exitCode;
  };
  onTestFinished(async () => {
    await kill('SIGTERM');
  });
  for (;;) {
    const url = /Trunkline listens on (https?:\S+)\.\s/.exec(output())?.[1];
    if (url !== undefined) {
      return { url, pid: child.pid ?? 0, output, kill };
    }
    if (child.exitCode !== null) {
      throw new Error(`The server ended before it listened: ${output()}`);
    }
    await new Promise((resume) => setTimeout(resume, pollMs));
  }
}

/** For a server that cannot start: what it printed, and its exit code. */
export async function runServerProcess(
  compiled: CompiledServer,
  environment: Record<string, string>,
): Promise<{ output: string; exitCode: number | null }> {
  const { child, output, hasEnded } = spawnServer(compiled, environment);
  onTestFinished(async () => {
    child.kill('SIGKILL');
    await hasEnded;
  });
  await hasEnded;
  return { output: output(), exitCode: child.exitCode };
}

/** Runs a command such as `trunkline keys list` to its end, with a text as standard input. */
export async function runCommand(
  { command }: CompiledServer,
  words: readonly string[],
  environment: Record<string, string>,
  input = '',
): Promise<{ output: string; errors: string; exitCode: number }> {
  const env = { ...inherited, ...environment };
  return await new Promise((resolve) => {
    const child = execFile(
      process.execPath,
      [command, ...words],
      { env },
      (error, output, errors) => {
        resolve({ output, errors, exitCode: error === null ? 0 : Number(error.code) });
      },
    );
    child.stdin?.end(input);
  });
}
