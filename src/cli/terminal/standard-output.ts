import { writeFileSync } from 'node:fs';
import { Socket } from 'node:net';
import { CommandError, ReaderGone } from '../command-error.ts';
import { type Host, host } from './host.ts';

type Output = Host['stdout'];
type Failure = NodeJS.ErrnoException | undefined;

/** For each output, the first failure among the writes since the last flush. */
const failures = new WeakMap<Output, Promise<Failure>>();

/**
 * Writes to standard output. A failure is kept for `flushOutput`, so that it neither interrupts a change nor hides the
 * command's own error.
 */
export function writeOutput(text: string): void {
  const { stdout } = host();
  const writes = Promise.all([failures.get(stdout), write(stdout, text)]);
  failures.set(
    stdout,
    writes.then(([earlier, latest]) => earlier ?? latest),
  );
}

/**
 * Waits until everything is written. Every command ends with this, and one that keeps printing also calls it as it goes.
 *
 * @throws {ReaderGone} in front of a program such as `head` that has read enough
 * @throws {CommandError} for any other failure, such as a full disk
 */
export async function flushOutput(): Promise<void> {
  const { stdout } = host();
  const failure = await failures.get(stdout);
  failures.delete(stdout);
  if (failure?.code === 'EPIPE') {
    throw new ReaderGone();
  }
  if (failure !== undefined) {
    throw new CommandError(
      `Could not write all of the output (${failure.message}). Any change that the command has made remains.`,
    );
  }
}

async function write(output: Output, text: string): Promise<Failure> {
  // Pipes and terminals are sockets. On a file, Node.js calls write() once, and ignores how much it has written.
  if (output.fd === undefined || output instanceof Socket) {
    return await new Promise((resolve) =>
      output.write(text, (error) => resolve(error ?? undefined)),
    );
  }
  try {
    writeFileSync(output.fd, text);
    return undefined;
  } catch (error) {
    return error as NodeJS.ErrnoException;
  }
}

/** Node.js also emits a failed write as an event, which would end the process in the middle of a change. */
export function surviveFailedWrites(): void {
  for (const stream of [host().stdout, host().stderr]) {
    stream.on('error', () => {});
  }
}
