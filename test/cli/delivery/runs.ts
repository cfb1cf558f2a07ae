import { afterAll, beforeAll, onTestFinished, vi } from 'vitest';
import { logStream } from '../../../src/api/http/log-stream.ts';
import { runCli } from '../../support/command.ts';
import type { TestDatabase } from '../../support/database.ts';

/**
 * Returns a function that runs `push` in this process until the end of the test, at a fraction of the cost of
 * a new one. Its output has only the log and the final error, so a test that looks for leaks needs a process.
 */
export function useRuns(database: TestDatabase) {
  // A command that has been stopped ends its process a second later.
  let pendingExits = 0;
  beforeAll(() => {
    vi.spyOn(process, 'exit').mockImplementation((() => {
      pendingExits -= 1;
    }) as never);
  });
  afterAll(async () => {
    await vi.waitUntil(() => pendingExits === 0, 60_000);
    vi.mocked(process.exit).mockRestore();
  });

  return (words: readonly string[], environment: Record<string, string> = {}) => {
    let printed = '';
    const write = vi.spyOn(logStream, 'write').mockImplementation((line) => {
      printed += line;
    });
    const others = process.listeners('SIGHUP');
    const settings = { DATABASE_URL: database.url, LOG_LEVEL: 'info', ...environment };
    const ended = runCli(words, settings).then(({ errors, exitCode }) => {
      printed += errors;
      pendingExits += exitCode === 0 ? 1 : 0;
      return exitCode;
    });
    onTestFinished(async () => {
      process.listeners('SIGHUP').find((listener) => !others.includes(listener))?.('SIGHUP');
      await ended;
      write.mockRestore();
    });
    return { output: () => printed, ended };
  };
}
