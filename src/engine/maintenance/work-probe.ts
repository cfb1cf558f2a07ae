import type { QueryResultRow } from 'pg';
import type { StatementRunner } from '../../postgres/statements/statement.ts';
import type { BackgroundService } from './maintenance.ts';

/** Work that is started in SQL or through another server is found within this time. */
const intervalMs = 2_000;

interface Work {
  is_in_use: boolean;
  has_unfinished_receives: boolean;
  has_move_tasks: boolean;
  has_preference_scans: boolean;
}

export interface GatedService extends BackgroundService {
  /** Called instead of `runOnce` when there is no work. */
  onIdle?(): void;
}

/** Finds out for several services whether there is something to do, in one query. */
export class WorkProbe {
  readonly #statements: StatementRunner;
  #number = -1;
  #work: Promise<Work | undefined> = Promise.resolve(undefined);

  constructor(statements: StatementRunner) {
    this.#statements = statements;
  }

  /** Returns a service that runs only while there may be work of these kinds. */
  gate(service: GatedService, ...kinds: (keyof Work)[]): BackgroundService {
    return {
      name: service.name,
      runOnce: async () => {
        const work = await this.#probe();
        if (kinds.some((kind) => work?.[kind])) {
          return await service.runOnce();
        }
        service.onIdle?.();
        // All of them look again at the same moment.
        return intervalMs - (performance.now() % intervalMs) + 1;
      },
    };
  }

  async #probe(): Promise<Work | undefined> {
    const number = Math.floor(performance.now() / intervalMs);
    if (number !== this.#number) {
      this.#number = number;
      this.#work = this.#statements
        .run<Work & QueryResultRow>(
          `select is_in_use, has_unfinished_receives, has_move_tasks, has_preference_scans
          from trunkline._look_for_work()`,
          [],
        )
        .then(([work]) => work);
    }
    return await this.#work;
  }
}
