import { AsyncLocalStorage } from 'node:async_hooks';
import type { Readable, Writable } from 'node:stream';
import type { WriteStream } from 'node:tty';

type Output = Writable &
  Partial<Pick<WriteStream, 'isTTY' | 'hasColors' | 'rows'>> & { fd?: number };

/** The parts of `process` that a command uses. Tests supply their own, to run commands without starting a process. */
export interface Host {
  env: NodeJS.ProcessEnv;
  stdin: Readable & { isTTY?: boolean; fd?: number; bytesRead?: number };
  stdout: Output;
  stderr: Output;
  exitCode?: NodeJS.Process['exitCode'];
}

const substitute = new AsyncLocalStorage<Host>();

export function host(): Host {
  return substitute.getStore() ?? process;
}

/** The real command does not call this, because it would slow down every promise of the server that `serve` starts. */
export function withHost<Result>(given: Host, work: () => Result): Result {
  return substitute.run(given, work);
}
