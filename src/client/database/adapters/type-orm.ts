import type { Connection, Executor } from '../../../core/executor.ts';
import { refuseOptions } from '../../../core/options/check-options.ts';
import { pooledBy } from '../../../core/pools/identity.ts';
import { type Driver, endReason, has } from './driver.ts';
import { rowsOf } from './rows.ts';

/** An `EntityManager` or a `DataSource` of TypeORM for PostgreSQL. */
interface TypeOrmExecutor {
  query(text: string, values?: unknown[]): Promise<unknown>;
}

interface TypeOrmDataSource<Manager> extends TypeOrmExecutor {
  readonly manager: Manager;
  transaction(work: (manager: Manager) => Promise<unknown>): Promise<unknown>;
}

interface QueryRunner {
  query(text: string, ...rest: unknown[]): Promise<unknown>;
  release(): Promise<void>;
}

function executor(manager: TypeOrmExecutor): Executor {
  return {
    query: async (text, values) => ({ rows: rowsOf(await manager.query(text, values)) }),
  };
}

export function fromTypeOrm<Manager extends TypeOrmExecutor>(
  dataSource: TypeOrmDataSource<Manager>,
): Connection<Manager>;
export function fromTypeOrm(manager: TypeOrmExecutor): Executor;
export function fromTypeOrm<Manager extends TypeOrmExecutor>(
  given: TypeOrmExecutor | TypeOrmDataSource<Manager>,
  ...surplus: []
): Omit<Connection<Manager>, 'transaction'> | Connection<Manager> {
  refuseOptions('fromTypeOrm', surplus);
  if (!('manager' in given)) {
    return { ...pooledBy(given), ...executor(given), executorOf: executor };
  }
  return {
    ...pooledBy(given, { driverPool: () => Object(given).driver?.master }),
    ...executor(given),
    executorOf: executor,
    transaction: <Result>(work: (manager: Manager, on: Executor) => Promise<Result>) =>
      given.transaction((manager) => work(manager, executor(manager))) as Promise<Result>,
  };
}

export const typeOrmDriver: Driver = {
  adapter: {
    library: 'TypeORM',
    call: 'fromTypeOrm(manager)',
    marks: [['createQueryBuilder'], ['manager', 'isTransactionActive']],
  },
  // This covers data sources, managers and repositories.
  isPool: (given) => has(given, 'createQueryBuilder', 'query') && !Object(given).queryRunner,
  unwrap: (given) => (Object(given).dataSource ?? Object(given).connection)?.driver?.master,
  carrierOf: (transaction) => Object(transaction).queryRunner?.databaseConnection,
  revocation: {
    appliesTo: (transaction) => 'queryRunner' in transaction && 'getRepository' in transaction,
    outlivesRollback: true,
    revoke,
  },
};

/** TypeORM's repositories and query builders bypass the manager, but all go through the transaction's own runner. */
function revoke(manager: object, signal: AbortSignal): object {
  const runner: QueryRunner = Object(manager).queryRunner;
  const query = runner.query.bind(runner);
  let rollback: Promise<unknown> | undefined;
  let isRolledBack = false;
  let isReleasing = false;
  let isCommitting = false;
  const rollBack = (): Promise<unknown> => {
    rollback ??= query('ROLLBACK');
    return rollback;
  };
  runner.query = async (text, ...rest) => {
    // Inside a nested transaction, TypeORM would return to its savepoint and release the connection without ending it.
    if (signal.aborted && text.startsWith('ROLLBACK')) {
      await rollBack();
      isRolledBack = true;
      return;
    }
    // Subscribers to the rollback may use the runner until it is released.
    if (!isRolledBack || isReleasing) {
      signal.throwIfAborted();
    }
    if (text.startsWith('START TRANSACTION')) {
      rollback = undefined;
    }
    // A statement that is queued behind the commit would be stored on its own, even if the commit fails.
    if (isCommitting) {
      throw new Error(endReason);
    }
    if (text !== 'COMMIT') {
      return await query(text, ...rest);
    }
    isCommitting = true;
    return await query(text, ...rest).finally(() => {
      isCommitting = false;
    });
  };
  const release = runner.release.bind(runner);
  runner.release = async () => {
    isReleasing = true;
    // TypeORM skips the rollback if a subscriber's query is refused, and another transaction may have begun after it.
    if (signal.aborted) {
      await rollBack().catch(() => {});
    }
    await release();
  };
  return manager;
}
