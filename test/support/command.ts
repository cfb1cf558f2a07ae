import { PassThrough, Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, vi } from 'vitest';
import { runCommandLine } from '../../src/cli/command-line.ts';
import { type Host, withHost } from '../../src/cli/terminal/host.ts';

export interface CommandResult {
  output: string;
  errors: string;
  exitCode: number;
}

type Environment = Record<string, string>;

/** Node.js and our dependencies read these from the real process. */
const processVariable = /^(AWS_|NODE_|PG|YARGS_)/;

/** Keeps the SDK of `copy` from looking for the machine's own credentials. */
function stubAwsEnvironment(): void {
  vi.stubEnv('AWS_ACCESS_KEY_ID', 'test');
  vi.stubEnv('AWS_SECRET_ACCESS_KEY', 'test');
  vi.stubEnv('AWS_PROFILE', undefined);
  vi.stubEnv('AWS_CONFIG_FILE', '/dev/null');
  vi.stubEnv('AWS_SHARED_CREDENTIALS_FILE', '/dev/null');
  vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true');
  onTestFinished(() => void vi.unstubAllEnvs());
}

/** Answers a question as a user at a terminal would. It gets what the command has written since the last one. */
export type Answerer = (question: string) => Promise<string>;

function openTerminal(stderr: PassThrough, answer: Answerer): Host['stdin'] {
  const stdin = new PassThrough();
  let written = '';
  stderr.on('data', async (chunk) => {
    written += chunk;
    if (written.endsWith('(y/N) ')) {
      const question = written;
      written = '';
      stdin.write(`${await answer(question)}\n`);
    }
  });
  return Object.assign(stdin, { isTTY: true });
}

/** Runs a command such as `trunkline keys list` in this process. For `serve` and signals, see compiled-server.ts. */
export async function runCli(
  words: readonly string[],
  env: Environment = {},
  input: string | Answerer = '',
): Promise<CommandResult> {
  const ignored = Object.keys(env).find((name) => processVariable.test(name));
  if (ignored !== undefined) {
    throw new Error(
      `${ignored} has no effect in the test's process. Use runCommand, which starts one.`,
    );
  }
  if (words[0] === 'copy') {
    stubAwsEnvironment();
  }
  const [stdout, stderr] = [new PassThrough(), new PassThrough()];
  const stdin =
    typeof input === 'string'
      ? Readable.from([Buffer.from(input)], { objectMode: false })
      : openTerminal(stderr, input);
  const host: Host = { env, stdin, stdout, stderr };
  const [output, errors] = [text(stdout), text(stderr.pipe(new PassThrough()))];
  await withHost(host, () => runCommandLine(words));
  stdout.end();
  stderr.end();
  return { output: await output, errors: await errors, exitCode: Number(host.exitCode ?? 0) };
}

/**
 * Returns functions that run commands with these settings, or with this database.
 *
 * @param allowsRemarks whether `runJson` accepts text on standard error
 */
export function commandsFor(
  settings: Environment | { url: string },
  { allowsRemarks = false } = {},
) {
  const run = (words: readonly string[], input?: string | Answerer): Promise<CommandResult> =>
    runCli(words, 'url' in settings ? { DATABASE_URL: settings.url } : settings, input);
  return {
    run,
    /** Expects success, and returns what the command prints with --json. */
    async runJson(words: readonly string[], input?: string) {
      const { output, errors, exitCode } = await run([...words, '--json'], input);
      expect({ errors, exitCode }).toEqual({ errors: allowsRemarks ? errors : '', exitCode: 0 });
      return JSON.parse(output);
    },
    /** Expects the exit code, and returns what the command prints on both streams. */
    async runText(words: readonly string[], { input = '', exitCode = 0 } = {}): Promise<string> {
      const result = await run(words, input);
      expect(result.exitCode, result.errors).toBe(exitCode);
      expect(result.errors).not.toContain('unexpected error');
      return result.output + result.errors;
    },
  };
}
