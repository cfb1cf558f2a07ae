import { expect } from 'vitest';
import type { Connection } from '../../support/sessions.ts';

interface Plan {
  'Node Type': string;
  'Total Cost': number;
  'Actual Loops': number;
  'Actual Rows': number;
  'Temp Written Blocks': number;
  'Rows Removed by Filter'?: number;
  'Rows Removed by Join Filter'?: number;
  Plans?: Plan[];
}

/** Runs a statement, and returns the top node of its plan. */
export async function planOf(connection: Connection, statement: string): Promise<Plan> {
  const { rows } = await connection.query(
    `explain (analyze, buffers, timing off, format json) ${statement}`,
  );
  return rows[0]['QUERY PLAN'][0].Plan;
}

/** Returns a plan's node and all nodes below it. */
export function nodesOf(plan: Plan): Plan[] {
  return [plan, ...(plan.Plans ?? []).flatMap(nodesOf)];
}

/** Returns how many rows the nodes of a plan have returned or rejected. */
function rowsIn(plan: Plan): number {
  const rejected =
    (plan['Rows Removed by Filter'] ?? 0) + (plan['Rows Removed by Join Filter'] ?? 0);
  const below = (plan.Plans ?? []).reduce((sum, child) => sum + rowsIn(child), 0);
  return plan['Actual Loops'] * (plan['Actual Rows'] + rejected) + below;
}

/** Checks that a join of `count` messages with as many rows has not compared each with each. */
export async function expectLinear(
  connection: Connection,
  statement: string,
  count: number,
): Promise<void> {
  const total = rowsIn(await planOf(connection, statement));
  expect(total).toBeGreaterThan(count);
  expect(total).toBeLessThan(100 * count);
}
