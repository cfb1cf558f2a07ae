import { readCitusState } from '../../postgres/migrate/citus.ts';
import { ddlPropagation } from '../../postgres/migrate/citus-settings.ts';
import type { CheckedDatabase, Finding } from './finding.ts';

/** Says nothing about a database without Citus. */
export async function checkCitus({ pool }: Pick<CheckedDatabase, 'pool'>): Promise<Finding[]> {
  const about = 'Citus';
  const state = await readCitusState(pool);
  if (state === undefined) {
    return [];
  }
  const atomicity: Finding =
    state.warning === null
      ? { level: 'ok', about, text: 'Messages commit atomically with writes on other nodes.' }
      : { level: state.hasWorkers ? 'problem' : 'notice', about, text: state.warning };
  const text = `Citus has copied Trunkline's functions to the workers, so adding a node will fail. Dump and drop the schema, and restore it with PGOPTIONS='-c ${ddlPropagation}=off'.`;
  return state.hasCopiedFunctions ? [atomicity, { level: 'problem', about, text }] : [atomicity];
}
