import type { Pool } from 'pg';
import { type Recording, readShifted, restoreDump } from '../../fixtures.ts';

export interface Fixture extends Recording {
  /** The IDs that publishes and sends returned, by body. */
  messageIds: Record<string, string>;
  /** Of the message that is in flight in the paused queue `jobs`. */
  receiptHandle: string;
  /** What `readState` returned on 0.3.0. */
  state: Record<keyof typeof reports, unknown[]>;
  dump: string;
}

export const fixtureFile: URL = new URL('fixture.json.gz', import.meta.url);
export const workerRole = 'format_3_worker';

export function readFixture(ageMs: number): Fixture {
  return readShifted(fixtureFile, ageMs);
}

export function restore(url: string, dump: string): Promise<void> {
  return restoreDump(url, dump, workerRole);
}

const reports = {
  queues: `select queue_name, visible, in_flight, delayed, paused_at, paused_by,
      trunkline.get_queue_attributes(queue_name) - 'CreatedTimestamp' - 'LastModifiedTimestamp' as attributes
    from trunkline.queue_backlog order by queue_name collate "C"`,
  messages: 'select * from trunkline.queue_messages order by message_id, queue_name collate "C"',
  reasons: 'select * from trunkline.dead_letter_reasons order by first_at',
  archived: 'select * from trunkline.archived_messages order by message_id',
  archives: `select queue_name, retention, message_count, size_bytes, oldest_archived_at
    from trunkline.archive_statistics order by queue_name collate "C"`,
  topics: `select *, trunkline.get_topic_attributes(topic_name), trunkline.list_topic_tags(topic_name)
    from trunkline.topic_overview order by created_at`,
  subscriptions: 'select * from trunkline.topic_subscriptions order by subscription_arn',
  subscriptionAttributes: `select subscription.*
    from trunkline.list_topics() as name, trunkline.list_subscriptions(name) as subscription order by subscription_arn`,
  failures: 'select * from trunkline.failed_deliveries order by failed_at, subscription_id',
  grants: 'select * from trunkline.list_topic_grants() order by topic_name_pattern',
};

/** Reads the database through the public SQL API. */
export async function readState(pool: Pool): Promise<Fixture['state']> {
  const state: Record<string, unknown[]> = {};
  for (const [name, query] of Object.entries(reports)) {
    state[name] = (await pool.query(query)).rows;
  }
  return JSON.parse(JSON.stringify(state));
}
