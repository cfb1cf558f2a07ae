import type { Pool } from 'pg';
import type { Recording } from '../../fixtures.ts';

export interface Fixture extends Recording {
  /** The receipt handles of each queue's messages in flight, in the order of their receives. */
  handles: Record<string, string[]>;
  /** The ID that the latest send with each key returned. */
  keyedIds: Record<string, string>;
  /** What `readState` returned on the recording release. */
  state: Record<keyof typeof reports, unknown[]>;
  dump: string;
}

export const fixtureFile: URL = new URL('fixture.json.gz', import.meta.url);
export const creatorRole = 'format_4_creator';

// The fixture's short timeouts have ended when these are read, so the results do not depend on the time.
const reports = {
  queues: `select queue_name, visible, in_flight, delayed, retrying, max_in_flight, max_per_second, limited_by
    from trunkline.queue_backlog order by queue_name collate "C"`,
  messages: 'select * from trunkline.queue_messages order by message_id',
  schedules: 'select * from trunkline.schedule_overview order by schedule_name collate "C"',
  definitions: 'select * from trunkline.list_schedules() order by schedule_name collate "C"',
};

/** Reads the database through the public SQL API. */
export async function readState(pool: Pool): Promise<Fixture['state']> {
  const state: Record<string, unknown[]> = {};
  for (const [name, query] of Object.entries(reports)) {
    state[name] = (await pool.query(query)).rows;
  }
  return JSON.parse(JSON.stringify(state));
}
