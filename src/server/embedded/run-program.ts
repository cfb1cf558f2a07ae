import { type SpawnOptionsWithoutStdio, spawn } from 'node:child_process';

/** The user that PostgreSQL's programs run as. Undefined: the one that Trunkline runs as. */
export type Account = { uid: number; gid: number } | undefined;

export function isRoot(): boolean {
  return process.getuid?.() === 0;
}

/** Quotes a word for the shell. */
export function quote(value: string): string {
  return `'${value.replaceAll("'", `'\\''`)}'`;
}

/**
 * How PostgreSQL's programs are started: as the account, and with messages in English, since some are matched. They do
 * not get the PG* variables of the environment, which would change the port or the data directory.
 */
export function spawnOptions(account: Account, cwd = '/'): SpawnOptionsWithoutStdio {
  const { PATH, TZ, LD_LIBRARY_PATH } = process.env;
  return {
    cwd,
    env: { LC_ALL: 'C', PATH, TZ, LD_LIBRARY_PATH },
    // Node.js wants signed ids here: on macOS, `nobody` is -2.
    ...(account && { uid: account.uid | 0, gid: account.gid | 0 }),
  };
}

/** Runs a program to its end, and returns what it wrote. A program that cannot be started has not succeeded. */
export async function runProgram(
  program: string,
  programArguments: readonly string[],
  options: SpawnOptionsWithoutStdio,
  input = '',
): Promise<{ hasSucceeded: boolean; output: string }> {
  const child = spawn(program, programArguments, options);
  // A program that exits before reading its input reports the reason itself.
  child.stdin.on('error', () => {}).end(input);
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => {
      output += text;
    });
  }
  return await new Promise((resolve) => {
    child.on('error', ({ message }) => resolve({ hasSucceeded: false, output: message }));
    child.on('close', (code) => resolve({ hasSucceeded: code === 0, output: output.trim() }));
  });
}
