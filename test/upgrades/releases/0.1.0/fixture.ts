import type { Pool } from 'pg';
import type { Credentials } from '../../../support/clients.ts';
import { type Recording, readShifted, restoreDump } from '../../fixtures.ts';

export interface RecordedMessage {
  /** The queue that it was sent to. */
  queue: string;
  body: string;
  id: string;
  /** One for each receive, oldest first. */
  handles: string[];
}

export interface Fixture extends Recording {
  keys: Record<'full' | 'sender' | 'disabled', Credentials>;
  messages: RecordedMessage[];
  /** What `readState` returned on 0.1.0. */
  state: Record<'queues' | 'messages' | 'history', unknown[]>;
  dumps: Record<'main' | 'second', string>;
}

export const fixtureFile: URL = new URL('fixture.json.gz', import.meta.url);
export const encryptionKey: string = Buffer.alloc(32, 2).toString('base64');
export const workerRole = 'format_2_worker';

export function readFixture(ageMs: number): Fixture {
  return readShifted(fixtureFile, ageMs);
}

export function restore(url: string, dump: string): Promise<void> {
  return restoreDump(url, dump, workerRole);
}

/** Reads the queues that stay in the main database through the public SQL API. */
export async function readState(pool: Pool): Promise<Fixture['state']> {
  const names = `unnest('{orders,orders.fifo,failed,failed.fifo,delayed,delayed.fifo}'::text[]) as name`;
  const queues = await pool.query(
    `select name, trunkline.list_queue_tags(name) as tags,
      trunkline.get_queue_attributes(name) - 'CreatedTimestamp' - 'LastModifiedTimestamp' as attributes
    from ${names}`,
  );
  const messages = await pool.query(
    `select * from ${names}, trunkline.message_peek(name, 100) order by message_id, name`,
  );
  const history = await pool.query(
    'select * from trunkline.queue_history order by queue_name, sampled_at',
  );
  const state = { queues: queues.rows, messages: messages.rows, history: history.rows };
  return JSON.parse(JSON.stringify(state, (key, value) => (key === 'age' ? undefined : value)));
}
