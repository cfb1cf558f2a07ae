import type { Pool, QueryResultRow } from 'pg';
import { StatementNames } from '../../client/statement-names.ts';
import { retryConflicts } from '../contention/retries.ts';
import { withPlace } from './database-fault.ts';
import { createKysely, type TypedDatabase } from './typed-database.ts';

/**
 * Runs statements on the connections of a pool. Each is a transaction of its own, is prepared on each connection once,
 * and is retried when it failed because of a conflict.
 */
export class StatementRunner {
  /** Kysely through {@link run}. Queries stay prepared, so avoid `selectAll` and value lists of varying length. */
  readonly typed: TypedDatabase = createKysely((text, values) => this.run(text, values));
  readonly #pool: Pool;
  readonly #names = new StatementNames();

  constructor(pool: Pool) {
    this.#pool = pool;
  }

  /** @param text one of a few that never change, because each stays prepared on every connection */
  async run<Row extends QueryResultRow>(text: string, values: unknown[]): Promise<Row[]> {
    const query = (named: { name?: string }) => this.#pool.query<Row>({ text, values, ...named });
    try {
      const { rows } = await retryConflicts(() => this.#names.run(text, query));
      return rows;
    } catch (error) {
      throw withPlace(error, this.#pool);
    }
  }
}
