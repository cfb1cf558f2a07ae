import type { EmbeddedPostgres } from './embedded-postgres.ts';
import { EmbeddedPostgresError } from './embedded-postgres-error.ts';
import type { PostgresServer } from './postgres-server.ts';

/** How often PostgreSQL is started again when it ends each time within this time. */
const maxRestarts = 5;
const stableAfterMs = 60_000;

/**
 * Starts PostgreSQL again when it has ended by itself.
 *
 * @param options.restart starts it on the same port, so that connection pools find it
 */
export function keepRunning(
  first: PostgresServer,
  options: {
    restart(signal: AbortSignal): Promise<PostgresServer>;
    logFile: string;
    log(message: string): void;
  },
): Pick<EmbeddedPostgres, 'ended' | 'stop'> {
  const stopping = new AbortController();
  let server = first;
  let restarting: Promise<void> | undefined;
  let stopped: Promise<void> | undefined;

  async function restart(): Promise<void> {
    options.log('PostgreSQL has ended by itself. Trunkline starts it again.');
    // PostgreSQL has ended, but not the shell that guards it.
    await server.stop();
    server = await options.restart(stopping.signal);
    options.log('PostgreSQL is running again.');
  }

  async function untilItCannotRun(): Promise<EmbeddedPostgresError> {
    for (let restarts = 1; ; restarts += 1) {
      const startedAtMs = performance.now();
      await server.ended;
      if (performance.now() - startedAtMs > stableAfterMs) {
        restarts = 1;
      }
      if (restarts > maxRestarts) {
        return new EmbeddedPostgresError(
          `PostgreSQL ends by itself again and again. See ${options.logFile}, then start Trunkline again.`,
        );
      }
      restarting = restart();
      try {
        await restarting;
      } catch (error) {
        // What ended it may have ended it again while it recovered its data.
        if (restarts < maxRestarts && !stopping.signal.aborted) {
          continue;
        }
        return new EmbeddedPostgresError(
          `PostgreSQL has ended by itself and does not start again: ${error instanceof Error ? error.message : error}`,
          { cause: error },
        );
      }
    }
  }

  const ended = new Promise<EmbeddedPostgresError>((resolve) => {
    void untilItCannotRun().then((error) => {
      if (!stopping.signal.aborted) {
        resolve(error);
      }
    });
  });
  return {
    ended,
    stop() {
      stopped ??= (async () => {
        stopping.abort();
        await restarting?.catch(() => {});
        await server.stop();
      })();
      return stopped;
    },
  };
}
