import type { Pool } from 'pg';

/** Creates the topic `events`, and publishes a message that is delivered once, dead-lettered once and dropped once. */
export async function createEvents(pool: Pool): Promise<void> {
  await pool.query(`
    select trunkline.create_queue(name) from unnest(array['billing', 'mail', 'search', 'undelivered']) as name;
    select trunkline.create_topic(name) from unnest(array['audit', 'events']) as name;
    select trunkline.subscribe('events', 'billing', '{"RawMessageDelivery": true, "FilterPolicy": {"type": ["placed"]}}');
    select trunkline.subscribe('events', 'mail');
    select trunkline.subscribe('events', 'search',
      '{"RedrivePolicy": {"deadLetterTargetArn": "arn:aws:sqs:us-east-1:000000000000:undelivered"}}');
    select trunkline.delete_queue('mail'), trunkline.delete_queue('search');
    select trunkline._publish(
      trunkline._require_topic('000000000000', 'events'), array['order'], null,
      array['{"type": {"DataType": "String", "StringValue": "placed"}}'::jsonb], null, null, null, null,
      p_is_autocommit => true
    )`);
}
