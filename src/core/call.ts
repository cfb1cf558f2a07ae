import { raisedBy, toTrunklineError } from './errors/database-error.ts';
import { addSetupHint } from './errors/hints.ts';
import type { Executor } from './executor.ts';
import { guardOf, withGuard } from './rollback-guard.ts';

/** Shows that a connection responds, and that its transaction has not failed. */
export const pingStatement = `select 'true' as result`;

/**
 * Runs a statement whose rows have one column `result` with JSON. Returns the parsed results.
 *
 * @throws {TrunklineError} for what Trunkline's functions raise; the driver's error for anything else
 */
export async function call<Result>(
  executor: Executor,
  statement: string,
  values: readonly unknown[],
): Promise<Result[]> {
  const rows = await callForRows<{ result: string }>(executor, statement, values);
  return rows.map(({ result }) => JSON.parse(result));
}

/** Runs a statement as {@link call} does. Returns its rows, whose columns are texts and nulls. */
export async function callForRows<Row>(
  executor: Executor,
  statement: string,
  values: readonly unknown[],
): Promise<readonly Row[]> {
  const text = statement.trim();
  let answer: Awaited<ReturnType<Executor['query']>>;
  try {
    answer = await executor.query(text, withGuard(values.map(toParameter), guardOf(values)));
  } catch (error) {
    addSetupHint(error, raisedBy(error));
    throw toTrunklineError(error);
  }
  if (!Array.isArray(answer?.rows)) {
    throw new TypeError(
      'The executor did not return a rows array. Knex, TypeORM, Prisma, Drizzle and postgres.js need their adapter.',
    );
  }
  return withLowerCaseColumns(answer.rows) as readonly Row[];
}

/** Undoes a driver's naming convention, such as `postgres.pascal`. */
function withLowerCaseColumns(rows: readonly object[]): readonly object[] {
  if (!Object.keys(rows[0] ?? {}).some((name) => /[A-Z]/.test(name))) {
    return rows;
  }
  return rows.map((row) =>
    Object.fromEntries(Object.entries(row).map(([name, value]) => [name.toLowerCase(), value])),
  );
}

/** Statements take only strings and nulls, which every driver sends unchanged. Lists and objects go as JSON. */
export function toParameter(value: unknown): string | null {
  if (value === undefined || value === null) {
    return null;
  }
  return typeof value === 'object' ? JSON.stringify(value) : String(value);
}

export function onlyResult<Result>([result]: Result[]): Result {
  if (result === undefined) {
    throw new Error('The database returned no result.');
  }
  return result;
}
