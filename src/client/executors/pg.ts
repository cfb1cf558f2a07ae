import type { Connection, Executor } from '../executor.ts';
import { StatementNames } from '../statement-names.ts';

type ErrorListener = (error: Error) => void;

/** A connection of a `pg` pool, checked out. */
export interface PgClient {
  query(text: string, values?: readonly unknown[]): Promise<{ rows: Record<string, unknown>[] }>;
  on(event: 'error', listener: ErrorListener): unknown;
  removeListener(event: 'error', listener: ErrorListener): unknown;
  release(error?: Error | boolean): void;
}

/** A `pg` pool. The caller opens and ends it. */
export interface PgPool extends Executor {
  query(text: string, values: readonly unknown[]): ReturnType<Executor['query']>;
  query(statement: {
    text: string;
    values: unknown[];
    name?: string;
  }): ReturnType<Executor['query']>;
  connect(): Promise<PgClient>;
}

export function fromPgPool(pool: PgPool): Connection<PgClient> {
  const names = new StatementNames();
  return {
    query: (text, values) => names.run(text, (named) => pool.query({ text, values, ...named })),
    async transaction(work) {
      const client = await pool.connect();
      const lost: { error?: Error } = {};
      // The pool listens to idle clients only. A connection that breaks between two statements of the work
      // would end the process with an unhandled 'error' event. Its first error says why; others follow.
      const onError = (error: Error) => {
        lost.error ??= error;
      };
      client.on('error', onError);
      const executor: Executor = {
        async query(text, values) {
          if (lost.error !== undefined) {
            throw lost.error;
          }
          return await client.query(text, values);
        },
      };
      let isBroken = false;
      try {
        await client.query('begin');
        const result = await work(client, executor);
        await executor.query('commit', []);
        return result;
      } catch (error) {
        isBroken = await client.query('rollback').then(
          () => false,
          () => true,
        );
        throw error;
      } finally {
        // With an error or true the pool drops the client. From here on the pool listens to the client again.
        client.release(lost.error ?? isBroken);
        client.removeListener('error', onError);
      }
    },
  };
}
