import type { Connection, Executor } from '../../../core/executor.ts';
import { checkOptions } from '../../../core/options/check-options.ts';
import { milliseconds, type OptionTable } from '../../../core/options/option-types.ts';
import { pooledBy } from '../../../core/pools/identity.ts';
import { type Driver, has, type Use } from './driver.ts';
import { splitAtPlaceholders } from './placeholders.ts';
import { rowsOf } from './rows.ts';

/** A client of Prisma 7 or earlier, or that of one of its interactive transactions. */
interface PrismaExecutor {
  $queryRawUnsafe(text: string, ...values: unknown[]): PromiseLike<unknown>;
}

/** Options of Prisma's transactions, in milliseconds. Prisma 8 has no `maxWait`. */
interface PrismaTransactionOptions {
  timeout?: number;
  maxWait?: number;
}

const prismaOptions: OptionTable<PrismaTransactionOptions> = {
  timeout: milliseconds,
  maxWait: milliseconds,
};

/** The longest visibility timeout of SQS. Prisma's defaults (5 s to run, 2 s to start) fail ordinary handlers. */
const defaultLimitMs = 12 * 3_600_000;

const terminateIfReadOnly = `
select pg_terminate_backend(pg_backend_pid())::text where current_setting('transaction_read_only') = 'on'`;

interface PrismaDatabase<Transaction> extends PrismaExecutor {
  $transaction<Result>(
    work: (transaction: Transaction) => Promise<Result>,
    options?: PrismaTransactionOptions,
  ): Promise<Result>;
}

/** A client of Prisma 8, or one of its transactions. */
interface Prisma8Executor {
  readonly raw: {
    sql(
      strings: TemplateStringsArray,
      ...values: never[]
    ): { affectedCount(): { build(): unknown } };
  };
  query(plan: never): PromiseLike<unknown>;
}

interface Prisma8Database<Transaction> extends Prisma8Executor {
  transaction<Result>(
    work: (transaction: Transaction) => PromiseLike<Result>,
    options?: { timeout?: number },
  ): Promise<Result>;
}

function prisma8Executor(prisma: Prisma8Executor): Executor {
  return {
    async query(text, values) {
      // Prisma refuses null as a parameter, so it goes into the text.
      const withNulls = text.replace(/\$(\d+)/g, (placeholder, position) =>
        values[position - 1] === null ? 'null' : placeholder,
      );
      const { parts, ordered } = splitAtPlaceholders(withNulls, values);
      const strings = Object.assign([...parts], { raw: parts });
      // Only a plan that declares no columns yields the rows of any statement as they are.
      const plan = prisma.raw
        .sql(strings, ...(ordered as never[]))
        .affectedCount()
        .build();
      return { rows: rowsOf(await prisma.query(plan as never)) };
    },
  };
}

function executor(prisma: PrismaExecutor): Executor {
  return {
    query: async (text, values) => ({
      rows: rowsOf(await prisma.$queryRawUnsafe(text, ...values)),
    }),
  };
}

/** @param options for transactions that Trunkline opens; the timeout defaults to 12 hours */
export function fromPrisma<Transaction extends Prisma8Executor>(
  prisma: Prisma8Database<Transaction>,
  options?: Pick<PrismaTransactionOptions, 'timeout'>,
): Connection<Transaction>;
/** @param options for transactions that Trunkline opens; both default to 12 hours */
export function fromPrisma<Transaction extends PrismaExecutor>(
  prisma: PrismaDatabase<Transaction>,
  options?: PrismaTransactionOptions,
): Connection<Transaction>;
export function fromPrisma(prisma: PrismaExecutor): Executor;
export function fromPrisma(
  prisma: PrismaExecutor | PrismaDatabase<PrismaExecutor> | Prisma8Database<Prisma8Executor>,
  options: PrismaTransactionOptions = {},
): Executor | Connection<PrismaExecutor> | Connection<Prisma8Executor> {
  checkOptions('fromPrisma', options, prismaOptions);
  const { timeout = defaultLimitMs, maxWait = defaultLimitMs } = options;
  if (!('$queryRawUnsafe' in prisma)) {
    return {
      ...pooledBy(prisma),
      ...prisma8Executor(prisma),
      executorOf: prisma8Executor,
      transaction: (work) =>
        prisma.transaction((transaction) => work(transaction, prisma8Executor(transaction)), {
          timeout,
        }),
    } satisfies Connection<Prisma8Executor>;
  }
  if (!('$transaction' in prisma)) {
    return { ...pooledBy(prisma), ...executor(prisma) };
  }
  return {
    ...pooledBy(prisma),
    ...executor(prisma),
    executorOf: executor,
    transaction: (work) =>
      prisma.$transaction((transaction) => work(transaction, executor(transaction)), {
        timeout,
        maxWait,
      }),
  } satisfies Connection<PrismaExecutor>;
}

export const prismaDriver: Driver = {
  adapter: {
    library: 'Prisma',
    call: 'fromPrisma(prisma)',
    marks: [['$queryRawUnsafe'], ['raw', 'orm']],
  },
  isPool: (given) => has(given, '$disconnect') || has(given, 'orm', 'close'),
  lenderOf(pool, connection) {
    if (has(pool, '$connect')) {
      return (use) => lendFromPrisma(connection, use);
    }
    return has(pool, 'orm', 'close') ? (use) => lendFromPrisma8(connection, use) : undefined;
  },
};

/** Prisma drops a connection that fails outside a transaction, and its pool reuses the last connection first. */
async function lendFromPrisma(connection: Connection<unknown>, use: Use): Promise<void> {
  if ((await connection.transaction((_transaction, session) => use(session))) === 'close') {
    await connection.query(terminateIfReadOnly, []);
  }
}

/** Prisma 8 listens for the errors of its clients, and drops one whose rollback fails. */
function lendFromPrisma8(connection: Connection<unknown>, use: Use): Promise<void> {
  return connection.transaction(async (_transaction, session) => {
    if ((await use(session)) === 'close') {
      await session.query(terminateIfReadOnly, []);
    }
  });
}
