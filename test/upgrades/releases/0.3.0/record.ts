// Writes the fixture with 0.3.0. ../../recorder.ts shows how to run it.
import { Pool } from 'pg';
import { createRole } from '../../fixtures.ts';
import { dump, record, runCommand, runServerUntil, urlOf } from '../../recorder.ts';
import { type Fixture, fixtureFile, readState, workerRole } from './fixture.ts';

const pool = new Pool({ connectionString: urlOf('format_3'), max: 1 });
const env = { DATABASE_URL: urlOf('format_3') };
const messageIds: Fixture['messageIds'] = {};

const redriveTo = (queue: string) => ({
  deadLetterTargetArn: `arn:aws:sqs:us-east-1:000000000000:${queue}`,
});

/** Calls a public function, and returns its first row. */
async function call(signature: string, ...values: unknown[]): Promise<Record<string, string>> {
  return (await pool.query(`select * from trunkline.${signature}`, values)).rows[0];
}

async function createQueue(name: string, attributes: object = {}): Promise<void> {
  const fifo = name.endsWith('.fifo') && { FifoQueue: true };
  await call('create_queue($1, $2::jsonb)', name, { ...attributes, ...fifo });
}

async function subscribe(topic: string, queue: string, attributes: object = {}): Promise<void> {
  await createQueue(queue);
  await call('subscribe($1, $2, $3::jsonb)', topic, queue, attributes);
}

/** In a FIFO queue or topic, a body is also the deduplication ID, and its first letter is the group. */
async function store(
  action: 'publish' | 'send_message',
  target: string,
  body: string,
  kind = 'order',
): Promise<void> {
  const { message_id = '' } = await call(
    `${action}($1, $2::text, message_attributes => $3::jsonb, message_group_id => $4, message_deduplication_id => $5)`,
    target,
    body,
    { kind: { DataType: 'String', StringValue: kind } },
    ...(target.endsWith('.fifo') ? [body[0], body] : [null, null]),
  );
  messageIds[body] = message_id;
}

async function sendAndReceive(queue: string, body: string): Promise<string> {
  await store('send_message', queue, body);
  return (await call('receive_message($1, 1, 900)', queue))['receipt_handle'] ?? '';
}

async function fillFilters(): Promise<void> {
  await call(
    `create_topic('events', $1::jsonb, $2::jsonb)`,
    { DisplayName: 'Events 🐘', MaximumMessageSize: 500_000 },
    { team: 'café' },
  );
  const raw = { RawMessageDelivery: true };
  const onBody = { ...raw, FilterPolicyScope: 'MessageBody' };
  await subscribe('events', 'envelopes');
  await subscribe('events', 'refunds', { ...raw, FilterPolicy: { kind: [{ prefix: 'refund' }] } });
  await subscribe('events', 'large', {
    ...onBody,
    FilterPolicy: { order: { total: [{ numeric: ['>=', 1000] }] } },
  });
  await subscribe('events', 'internal', {
    ...onBody,
    FilterPolicy: { $or: [{ ip: [{ cidr: '10.0.0.0/24' }] }, { host: [{ wildcard: '*.local' }] }] },
  });
  await store('publish', 'events', '{"order": {"total": 1000}}');
  await store('publish', 'events', '{"ip": "10.0.0.1"}', 'refund');

  // 0.3.0 takes every backslash literally.
  await call(`create_topic('files')`);
  const conditions = {
    'before-star': { wildcard: String.raw`a\*b` },
    doubled: { wildcard: String.raw`\\host*` },
    'before-letter': { wildcard: String.raw`C:\dir*` },
    trailing: { wildcard: '*dir\\' },
    excluded: { 'anything-but': { wildcard: String.raw`a\*b` } },
  };
  for (const [queue, condition] of Object.entries(conditions)) {
    await subscribe('files', queue, { ...raw, FilterPolicy: { kind: [condition] } });
  }

  await call(`create_topic('prices.fifo', '{"FifoTopic": true}')`);
  await subscribe('prices.fifo', 'catalog.fifo', raw);
  for (const body of ['p1', 'q1', 'p2']) {
    await store('publish', 'prices.fifo', body);
  }
}

async function fillFailedDeliveries(): Promise<void> {
  await createQueue('undelivered');
  await call(`create_topic('alerts')`);
  await subscribe('alerts', 'rescued', { RedrivePolicy: redriveTo('undelivered') });
  await call(`delete_queue('rescued')`);
  await store('publish', 'alerts', 'dead-lettered');
  await subscribe('alerts', 'dropped');
  await call(`delete_queue('dropped')`);
  // Only an HTTP publish drops a delivery.
  await runServerUntil(env, async (url) => {
    const TopicArn = 'arn:aws:sns:us-east-1:000000000000:alerts';
    const body = new URLSearchParams({
      Action: 'Publish',
      Version: '2010-03-31',
      TopicArn,
      Message: 'dropped',
    });
    return (await fetch(url, { method: 'POST', body })).ok;
  });
}

/** The subscription depends on the role's grant on its queue. */
async function fillGrants(): Promise<void> {
  await pool.query(createRole(workerRole));
  await call(`create_topic('audits')`);
  await createQueue('audit-log');
  await call(`grant_topics($1, 'audit*', '{publish,subscribe}')`, workerRole);
  await call(`grant_queues($1, 'audit-log', '{send}')`, workerRole);
  await pool.query(`set role ${workerRole}`);
  await call(`subscribe('audits', 'audit-log', '{"RawMessageDelivery": true}')`);
  await pool.query('reset role');
}

/** Leaves a paused queue with an archive, errors and a dead letter, and returns the handle that is in flight. */
async function fillJobs(suffix: string): Promise<string> {
  const [queue, failed] = [`jobs${suffix}`, `failed${suffix}`];
  await createQueue(failed);
  await createQueue(queue, { RedrivePolicy: { ...redriveTo(failed), maxReceiveCount: 5 } });
  await call('set_archive_retention($1, 86400)', queue);

  const done = await sendAndReceive(queue, `done${suffix}`);
  await call(`record_message_error($1, $2, 'Slow 🐘')`, queue, done);
  await call('delete_message($1, $2)', queue, done);
  await store('send_message', queue, `obsolete${suffix}`);
  await call('discard_messages($1, $2::uuid[])', queue, [messageIds[`obsolete${suffix}`]]);
  const poison = await sendAndReceive(queue, `poison${suffix}`);
  await call(`record_message_error($1, $2, 'TypeError: no total')`, queue, poison);
  await call(`dead_letter_message($1, $2, 'Malformed')`, queue, poison);
  const failing = await sendAndReceive(queue, `failing${suffix}`);
  await call(`record_message_error($1, $2, 'Timeout')`, queue, failing);
  await store('send_message', queue, `waiting${suffix}`);
  await call('pause_queue($1)', queue);
  return failing;
}

await record<Fixture>(fixtureFile, { format_3: pool }, async () => {
  runCommand(env, 'migrate');
  await createQueue('brief', { MessageRetentionPeriod: 60 });
  await call(`set_archive_retention('brief', 86400)`);
  await store('send_message', 'brief', 'expired');
  await fillJobs('.fifo');
  await runServerUntil(env, async () => {
    const expired = await pool.query(
      `select from trunkline.archived_messages where outcome = 'expired'`,
    );
    const totals = await pool.query('select from trunkline.archive_totals where messages > 0');
    return expired.rowCount !== 0 && totals.rowCount !== 0;
  });
  await fillFailedDeliveries();
  // No maintenance runs from here on, so this archive has no totals yet.
  const receiptHandle = await fillJobs('');
  await fillFilters();
  await fillGrants();
  return { messageIds, receiptHandle, state: await readState(pool), dump: dump('format_3') };
});
