import { readCitusState } from '../../postgres/migrate/citus.ts';
import type { CheckedDatabase, Finding } from './finding.ts';

/** Says nothing about a database without Citus. */
export async function checkCitus({ pool }: Pick<CheckedDatabase, 'pool'>): Promise<Finding[]> {
  const about = 'Citus';
  const state = await readCitusState(pool);
  if (state === undefined) {
    return [];
  }
  return state.warning === null
    ? [{ level: 'ok', about, text: 'Messages commit atomically with writes on other nodes.' }]
    : [{ level: state.hasWorkers ? 'problem' : 'notice', about, text: state.warning }];
}
