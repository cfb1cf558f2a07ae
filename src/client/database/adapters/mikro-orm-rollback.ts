import { endReason, failureReason, has } from './driver.ts';
import { isRepaired } from './kysely.ts';

type Method = (...values: unknown[]) => unknown;

/** The transaction that Trunkline has opened, which may itself be a savepoint. */
interface Root {
  readonly context: unknown;
  /** Why it accepts no more statements, once it has ended. */
  refusal?: string;
}

const commands = ['savepoint', 'releaseSavepoint', 'rollbackToSavepoint', 'rollback', 'commit'];
const copiers = [
  'withPlugin',
  'withoutPlugins',
  'withSchema',
  'withTables',
  '$extendTables',
  '$omitTables',
  '$pickTables',
];

/**
 * Makes a transaction of MikroORM 7, and those derived from it, refuse statements once its rollback or commit begins.
 *
 * Before 7.2.16, MikroORM pins a Kysely that accepts statements during a rollback, and those of a nested transaction
 * even after it. They would commit on their own, or join the next transaction on that connection. Later versions
 * still accept them after a rollback to a savepoint. MikroORM ends the object that it has opened, so a copy cannot take
 * its place. It stays unchanged if it needs no repair, or if its internals are not as expected.
 */
export function refuseFromRollback(context: unknown, root: Root = { context }): void {
  const transaction = Object(context);
  const executor = Object(transaction.getExecutor?.());
  const isKnown =
    has(transaction, ...commands) && has(executor, 'executeQuery', 'provideConnection');
  const isSafe = isRepaired(executor) && !('savepointName' in Object(root.context));
  if (!isKnown || isSafe || ![transaction, executor].every(Object.isExtensible)) {
    return;
  }
  const requireOpen = (): void => {
    if (root.refusal !== undefined) {
      throw new Error(root.refusal);
    }
  };
  const guarded = (derived: unknown): unknown => {
    refuseFromRollback(derived, root);
    return derived;
  };
  intercept(executor, ['executeQuery', 'stream'], (original) => {
    requireOpen();
    return original();
  });
  intercept(transaction, copiers, (original) => guarded(original()));
  intercept(transaction, commands, (original, name, savepoint) => ({
    async execute(): Promise<unknown> {
      const isOwn = context === root.context && savepoint === transaction.savepointName;
      if (isOwn && (name === 'commit' || name.startsWith('rollback'))) {
        root.refusal = name === 'commit' ? endReason : failureReason;
        // The command would overtake the statements that are queued.
        await executor.provideConnection(async () => {});
      } else {
        requireOpen();
      }
      return guarded(await Object(original()).execute());
    },
  }));
}

/** Replaces those of the named methods that the object has. */
function intercept(
  target: Record<string, Method | undefined>,
  names: readonly string[],
  replacement: (original: () => unknown, name: string, firstValue: unknown) => unknown,
): void {
  for (const name of names) {
    const method = target[name];
    if (typeof method === 'function') {
      const replaced: Method = (...values) =>
        replacement(() => method.apply(target, values), name, values[0]);
      Reflect.set(target, name, replaced);
    }
  }
}
