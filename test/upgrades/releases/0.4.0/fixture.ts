import type { Pool } from 'pg';
import type { Recording } from '../../fixtures.ts';

export interface Fixture extends Recording {
  /** Of the message that holds the only slot of the queue `limited`. */
  receiptHandle: string;
  /** What `readState` returned on 0.4.0. */
  state: Record<keyof typeof reports, unknown[]>;
  dump: string;
}

export const fixtureFile: URL = new URL('fixture.json.gz', import.meta.url);
export const creatorRole = 'format_4_creator';

const reports = {
  queues: `select queue_name, visible, in_flight, delayed, retrying, max_in_flight, max_per_second
    from trunkline.queue_backlog order by queue_name collate "C"`,
  messages: 'select * from trunkline.queue_messages order by message_id',
  schedules: 'select * from trunkline.schedule_overview order by schedule_name collate "C"',
};

/** Reads the database through the public SQL API. */
export async function readState(pool: Pool): Promise<Record<string, unknown[]>> {
  const state: Record<string, unknown[]> = {};
  for (const [name, query] of Object.entries(reports)) {
    state[name] = (await pool.query(query)).rows;
  }
  return JSON.parse(JSON.stringify(state));
}
