import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { Client, type Pool } from 'pg';
import type { Credentials } from '../../support/clients.ts';

export interface RecordedMessage {
  /** The queue that it was sent to. */
  queue: string;
  body: string;
  id: string;
  /** One for each receive, oldest first. */
  handles: string[];
}

export interface Fixture {
  recordedAtMs: number;
  keys: Record<'full' | 'sender' | 'disabled', Credentials>;
  messages: RecordedMessage[];
  /** What `readState` returned on 0.1.0. */
  state: Record<'queues' | 'messages' | 'history', unknown[]>;
  dumps: Record<'main' | 'second', string>;
}

export const fixtureFile: URL = new URL('fixture.json.gz', import.meta.url);
export const encryptionKey: string = Buffer.alloc(32, 2).toString('base64');
export const workerRole = 'format_2_worker';

/** Roles are shared by all databases of the server. */
export const createWorkerRole = `do $$ begin
  create role ${workerRole};
exception when duplicate_object or unique_violation then null;
end $$`;

/** Reads the fixture with every timestamp shifted, as if it had been recorded `ageMs` ago. */
export function readFixture(ageMs: number): Fixture {
  const text = gunzipSync(readFileSync(fixtureFile)).toString();
  const shiftMs = Math.floor((Date.now() - ageMs - JSON.parse(text).recordedAtMs) / 1000) * 1000;
  // Replacing text also reaches the timestamps in the JSON of unfinished transfers.
  const timestamp = /(\d{4}-\d\d-\d\d)[ T](\d\d:\d\d:\d\d)(?=(?:\.\d+)?(?:\+00|Z))/g;
  return JSON.parse(
    text.replaceAll(timestamp, (_all, day: string, time: string) =>
      new Date(Date.parse(`${day}T${time}Z`) + shiftMs).toISOString().slice(0, 19),
    ),
  );
}

export async function restore(url: string, dump: string): Promise<void> {
  const client = new Client(url);
  await client.connect();
  try {
    await client.query(createWorkerRole);
    await client.query(dump);
  } finally {
    await client.end();
  }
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
