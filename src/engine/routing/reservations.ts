import { sql } from 'kysely';
import type { StatementRunner } from '../../postgres/statements/statement.ts';
import type { TypedDatabase } from '../../postgres/statements/typed-database.ts';
import type { QueueAddress } from '../../sqs/queue-address.ts';

const minuteAgo = sql<Date>`clock_timestamp() - interval '1 minute'`;

/**
 * In which database the queue of a name is, was just now, or is being created. It is in the main database, and written
 * before a queue is created or deleted. So servers that do this at once do it in the same database, also when one of
 * them dies.
 *
 * It holds for a minute. After that no creation can be under way, and if there is no queue, who creates one chooses the
 * database anew.
 */
export class Reservations {
  readonly #database: TypedDatabase;

  constructor(statements: StatementRunner) {
    this.#database = statements.typed;
  }

  /**
   * Reserves a name for a database, unless it is reserved.
   *
   * @param isFree whether no database has the queue
   * @returns the name of the database for which it is reserved, and whether it was not reserved before
   */
  async reserve(
    { accountId, name }: QueueAddress,
    databaseName: string,
    isFree: boolean,
  ): Promise<{ databaseName: string; isNew: boolean }> {
    return await this.#database
      .insertInto('trunkline.queue_reservations')
      .values({ account_id: accountId, name, database_name: databaseName })
      .onConflict((conflict) =>
        conflict.columns(['account_id', 'name']).doUpdateSet((eb) => ({
          database_name: eb
            .case()
            .when(
              eb('trunkline.queue_reservations.reserved_at', '<', minuteAgo).and(eb.val(isFree)),
            )
            .then(eb.ref('excluded.database_name'))
            .else(eb.ref('trunkline.queue_reservations.database_name'))
            .end(),
          reserved_at: eb.ref('excluded.reserved_at'),
          is_ending: false,
        })),
      )
      .returning(['database_name as databaseName', sql<boolean>`xmax = 0`.as('isNew')])
      .executeTakeFirstOrThrow();
  }

  /** Reserves the names of queues that a database has already. */
  async add(databaseName: string, queues: readonly QueueAddress[]): Promise<void> {
    const accountIds = queues.map(({ accountId }) => accountId);
    const names = queues.map(({ name }) => name);
    await this.#database
      .insertInto('trunkline.queue_reservations')
      .columns(['database_name', 'account_id', 'name'])
      .expression(
        sql`select ${databaseName}, * from unnest(${accountIds}::text[], ${names}::text[])`,
      )
      .onConflict((conflict) => conflict.doNothing())
      .execute();
  }

  /** Says that a queue has moved. */
  async move(databaseName: string, { accountId, name }: QueueAddress): Promise<void> {
    await this.#database
      .updateTable('trunkline.queue_reservations')
      .set({ database_name: databaseName })
      .where('account_id', '=', accountId)
      .where('name', '=', name)
      .execute();
  }

  /** Returns the name of the database for which a name is reserved. */
  async find({ accountId, name }: QueueAddress): Promise<string | undefined> {
    const reservation = await this.#database
      .selectFrom('trunkline.queue_reservations')
      .select('database_name as databaseName')
      .where('account_id', '=', accountId)
      .where('name', '=', name)
      .executeTakeFirst();
    return reservation?.databaseName;
  }

  /** Lets a reservation end in a minute, unless somebody reserves the name again. Removes those that have ended. */
  async expireSoon({ accountId, name }: QueueAddress, databaseName: string): Promise<void> {
    const ended = this.#database
      .selectFrom('trunkline.queue_reservations')
      .select(['account_id', 'name'])
      .where(({ ref }) => ref('is_ending'))
      .where('reserved_at', '<', minuteAgo)
      .where((eb) => eb('account_id', '<>', accountId).or('name', '<>', name))
      .limit(sql.lit(100))
      .forUpdate()
      .skipLocked();
    await this.#database
      .with('ended', () => ended)
      .with('removed', (query) =>
        query
          .deleteFrom('trunkline.queue_reservations as other')
          .using('ended')
          .whereRef('other.account_id', '=', 'ended.account_id')
          .whereRef('other.name', '=', 'ended.name'),
      )
      .insertInto('trunkline.queue_reservations')
      .values({ account_id: accountId, name, database_name: databaseName, is_ending: true })
      .onConflict((conflict) =>
        conflict.columns(['account_id', 'name']).doUpdateSet(({ ref }) => ({
          reserved_at: ref('excluded.reserved_at'),
          is_ending: true,
        })),
      )
      .execute();
  }
}
