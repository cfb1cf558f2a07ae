import { setTimeout as sleep } from 'node:timers/promises';
import type { Pool } from 'pg';
import { withResponseTimeout } from '../../postgres/statements/response-timeout.ts';

/** Longer than the watcher's longest pause, so that it has tried to reconnect in between. */
const recheckAfterMs = 60_000;

/** Warns that the commit watcher is down, unless the whole database is, which the outage log reports. */
export class WatcherWarnings {
  readonly #pool: Pool;
  readonly #setting: string;
  readonly #warn: (details: object, message: string) => void;
  #down: AbortController | undefined;
  #hasWarned = false;

  /** @param setting the name of the setting that the watcher connects with */
  constructor(pool: Pool, setting: string, warn: (details: object, message: string) => void) {
    this.#pool = pool;
    this.#setting = setting;
    this.#warn = warn;
  }

  /** @param isWatching whether a poll is waiting, without which the watcher does not reconnect */
  async onDown(error: unknown, isWatching: () => boolean): Promise<void> {
    this.#down = new AbortController();
    const { signal } = this.#down;
    let couldConnect = true;
    while (!signal.aborted) {
      const canConnect = isWatching() && (await this.#isDatabaseUp());
      if (couldConnect && canConnect && !signal.aborted) {
        this.#hasWarned = true;
        this.#warn(
          { err: error },
          `The commit watcher is down: it cannot use ${this.#setting}. Long polls are slower until it reconnects.`,
        );
        return;
      }
      couldConnect = canConnect;
      await sleep(recheckAfterMs, undefined, { signal, ref: false }).catch(() => {});
    }
  }

  onUp(): void {
    this.close();
    if (this.#hasWarned) {
      this.#hasWarned = false;
      this.#warn({}, 'The commit watcher is up again.');
    }
  }

  close(): void {
    this.#down?.abort();
  }

  #isDatabaseUp(): Promise<boolean> {
    return withResponseTimeout(this.#pool.query('select 1')).then(
      () => true,
      () => false,
    );
  }
}
