import type { Pool } from 'pg';
import type { Recording } from '../../fixtures.ts';

export interface Fixture extends Recording {
  /** The message IDs by body. */
  ids: Record<string, string>;
  /** What `readState` returned on 0.8.0. */
  state: Record<string, unknown[]>;
  dump: string;
}

export const fixtureFile: URL = new URL('fixture.json.gz', import.meta.url);

const reports = {
  deadLetters: 'select queue_name, dead_letters from trunkline.queue_backlog order by 1',
  history: `select sampled_at < now() - interval '2 days' as is_old, count(*) as rows, sum(sent) as sent
    from trunkline.queue_history where queue_name = 'jobs' group by 1 order by 1`,
  events:
    'select queue_name, action, actor, details from trunkline.queue_events order by occurred_at',
};

/** Reads the database through the public SQL API. */
export async function readState(pool: Pool): Promise<Record<string, unknown[]>> {
  const state: Record<string, unknown[]> = {};
  for (const [name, query] of Object.entries(reports)) {
    state[name] = (await pool.query(query)).rows;
  }
  return state;
}
