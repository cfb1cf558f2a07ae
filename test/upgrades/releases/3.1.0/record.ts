// Writes the fixture with 3.1.0. ../../recorder.ts shows how to run it.
import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import { join } from 'node:path';
import { Pool, type PoolClient } from 'pg';
import type * as Setup from '../../../../src/entries/migrate/index.ts';
import { createRole } from '../../fixtures.ts';
import { checkout, dump, record, urlOf } from '../../recorder.ts';
import { type Fixture, fixtureFile, senderRole } from './fixture.ts';

// A migration stores the name of its host in events.
os.hostname = () => 'example';
syncBuiltinESMExports();

const { migrate }: typeof Setup = await import(join(checkout, 'dist/setup/migrate.js'));
const url = urlOf('format_14');
const pool = new Pool({ connectionString: url, options: '-c search_path=trunkline' });

/** Samples a queue at a past time, when its only message had been due for three hours. */
async function sampleAge(queueName: string, ago: string): Promise<void> {
  await pool.query(`
    select create_queue('${queueName}');
    select send('${queueName}', 'a');
    update messages
    set sent_at = now() - interval '${ago} 3 hours', visible_at = now() - interval '${ago} 3 hours'
    where queue_id = (select id from queues where name = '${queueName}')`);
  await pool.query('select _sample_statistics(p_now => now() - $1::interval)', [ago]);
}

async function deleteOne(connection: Pool | PoolClient): Promise<void> {
  const { rows } = await pool.query(`select receipt_handle from receive_message('timed')`);
  await connection.query(`select delete_message('timed', $1)`, [rows[0].receipt_handle]);
}

/** Leaves three unfolded deletes. A sample has seen the second, but not the first, which committed late. */
async function fillTimings(): Promise<void> {
  await pool.query(
    `select create_queue('timed'); select send('timed', 'a') from generate_series(1, 3)`,
  );
  const late = await pool.connect();
  try {
    await late.query('begin');
    await deleteOne(late);
    await deleteOne(pool);
    await pool.query('select _sample_statistics()');
    await late.query('commit');
  } finally {
    late.release();
  }
  await deleteOne(pool);
}

function kind(value: string): string {
  return `'{"kind": {"DataType": "String", "StringValue": "${value}"}}'::jsonb`;
}

async function sendAtCommit(): Promise<void> {
  await pool.query(`
    select create_queue('orders.fifo', '{"FifoQueue": true}');
    select create_topic('events.fifo', '{"FifoTopic": true}');
    select subscribe('events.fifo', 'orders.fifo', '{"RawMessageDelivery": true}');
    select create_topic('rescoped.fifo', '{"FifoTopic": true, "FifoThroughputScope": "MessageGroup"}');
    select create_queue('audit');
    select subscribe('rescoped.fifo', 'audit', '{"RawMessageDelivery": true}');
    select grant_queues('${senderRole}', 'orders.fifo', '{send}');
    select grant_topics('${senderRole}', '*.fifo', '{publish}')`);
  await pool.query(`
    set local role ${senderRole};
    select send_at_commit('orders.fifo', 'sent', null, ${kind('order')}, 'g', 'sent');
    select publish_at_commit('events.fifo', 'published', null, ${kind('event')}, 'g', 'published');
    select publish_at_commit('rescoped.fifo', 'rescoped', null, null, 'g', 'rescoped')`);
  await pool.query(
    `select set_topic_attributes('rescoped.fifo', '{"FifoThroughputScope": "Topic"}')`,
  );
}

await record<Fixture>(fixtureFile, { format_14: pool }, async () => {
  await migrate(url);
  await pool.query(createRole(senderRole));
  await pool.query(`update settings set statistics_retention = '1 day'`);
  await sampleAge('hourly', '2 days');
  await pool.query('select _reap_statistics(100)');
  await sampleAge('recent', '10 minutes');
  await fillTimings();
  await sendAtCommit();
  return { dump: dump('format_14') };
});
