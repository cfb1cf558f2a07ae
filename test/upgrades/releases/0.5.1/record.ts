// Writes the fixture with 0.5.1. ../../recorder.ts shows how to run it.
import { setTimeout as sleep } from 'node:timers/promises';
import { Pool } from 'pg';
import { createRole } from '../../fixtures.ts';
import { hour, numbered, queueWriter } from '../../queue-writer.ts';
import { dump, importLibrary, record, runCommand, urlOf } from '../../recorder.ts';
import { creatorRole, type Fixture, fixtureFile, readState } from './fixture.ts';

const { Consumer, DatabaseSource, Trunkline } = await importLibrary();
const pool = new Pool({ connectionString: urlOf('format_4'), options: '-c search_path=trunkline' });
const trunkline = new Trunkline(pool);
const handles: Fixture['handles'] = {};
const keyedIds: Fixture['keyedIds'] = {};
const { createQueue, send, receive, recordLimits } = queueWriter(pool, trunkline, handles);

async function recordKeys(): Promise<void> {
  const queueName = 'keyed';
  async function sendKeyed(messageKey: string, body: string, options = {}): Promise<void> {
    const request = { queueName, messageKey, messageBody: `${messageKey} ${body}`, ...options };
    keyedIds[messageKey] = (await trunkline.sendKeyedMessage(request)).messageId;
  }
  async function sendAndReceive(messageKey: string): Promise<string> {
    await sendKeyed(messageKey, 'first');
    return String(await receive(queueName, 1));
  }
  await createQueue(queueName);
  await trunkline.deleteMessage({ queueName, receiptHandle: await sendAndReceive('done') });
  const receiptHandle = await sendAndReceive('retrying');
  await trunkline.failMessage({ queueName, receiptHandle, error: 'Timeout', retryInSeconds: hour });
  handles[queueName] = [await sendAndReceive('running'), await sendAndReceive('followed')];
  await sendKeyed('followed', 'second');
  await sendKeyed('waiting 🐘', 'first', { messageAttributes: { source: 'shop' } });
  await sendKeyed('canceled', 'first');
  await trunkline.cancelKeyedMessage({ queueName, messageKey: 'canceled' });
  await sendKeyed('delayed', 'first', { delaySeconds: 900 });

  const debounce = { onConflict: 'replace', delaySeconds: 900 };
  await sendKeyed('debounced', 'first', { ...debounce, maxDelaySeconds: 800 });
  await sleep(1_000);
  await sendKeyed('debounced', 'second', debounce);
}

async function recordRetries(): Promise<void> {
  async function fail(queueName: string, retryInSeconds: number): Promise<void> {
    const receiptHandle = String(await receive(queueName, 1));
    await trunkline.failMessage({ queueName, receiptHandle, error: 'Timeout', retryInSeconds });
    handles[queueName] = [receiptHandle];
  }
  await createQueue('dead');
  await createQueue('retrying', { RedrivePolicy: redrive(2) });
  await send('retrying', ['released']);
  const receiptHandle = String(await receive('retrying', 1));
  await trunkline.releaseMessage({ queueName: 'retrying', receiptHandle, delaySeconds: hour });
  await send('retrying', ['failed']);
  await fail('retrying', hour);
  await send('retrying', ['due']);
  await fail('retrying', 0);

  await createQueue('retrying.fifo');
  await send('retrying.fifo', ['a1', 'a2', 'b1']);
  await fail('retrying.fifo', hour);
}

function redrive(maxReceiveCount: number): object {
  return { deadLetterTargetArn: 'arn:aws:sqs:us-east-1:000000000000:dead', maxReceiveCount };
}

async function recordSchedules(): Promise<void> {
  for (const queueName of ['scheduled', 'scheduled.fifo', 'subscriber', 'gone']) {
    await createQueue(queueName);
  }
  await pool.query(createRole(creatorRole));
  await pool.query(`
    select create_topic('events'), grant_queues('${creatorRole}', 'scheduled', '{send}');
    select subscribe('events', 'subscriber', '{"RawMessageDelivery": true}');
    select create_schedule('failing', 'gone', message_body => 'failing', send_at => now());
    select delete_queue('gone');
    select create_schedule('paused', 'scheduled', message_body => 'paused', cron => '0 0 29 2 *');
    select pause_schedule('paused')`);
  await pool.query('call run_maintenance()');
  await pool.query(`
    select create_schedule('published', topic_name => 'events', message_body => 'published', send_at => now(),
      subject => 'Reminder', message_attributes => '{"source": {"DataType": "String", "StringValue": "shop"}}');
    select create_schedule('second', 'scheduled.fifo', message_body => 'second', message_group_id => 'g',
      send_at => now() - interval '1 minute');
    select create_schedule('first', 'scheduled.fifo', message_body => 'first', message_group_id => 'g',
      send_at => now() - interval '2 minutes');
    select create_schedule('later', 'scheduled', message_body => 'later', send_at => now() + interval '30 days');
    set role ${creatorRole};
    select create_schedule('yearly', 'scheduled', message_body => 'yearly 🐘', cron => '0 3 1 7 *',
      time_zone => 'Europe/Berlin', missed_runs => 'skip');
    select create_schedule('due', 'scheduled', message_body => 'due', send_at => now());
    reset role`);
}

/** Starts a Consumer whose handlers never end, and waits until `count` of them run. */
async function hold(queueName: string, count: number): Promise<{ stop(): Promise<void> }> {
  const held: string[] = [];
  handles[queueName] = held;
  const consumer = new Consumer({
    source: new DatabaseSource(trunkline, queueName),
    concurrency: count,
    batchSize: count,
    visibilityTimeout: hour,
    maintenance: false,
    stopTimeoutMs: 1,
    handler: ({ receiptHandle }) => new Promise(() => held.push(receiptHandle)),
  });
  consumer.start();
  while (held.length < count) {
    await sleep(20);
  }
  return consumer;
}

async function recordConsumers(): Promise<{ stop(): Promise<void> }[]> {
  await createQueue('consumed', { RedrivePolicy: redrive(3) });
  await trunkline.setQueueLimits({ queueName: 'consumed', maxInFlight: 3 });
  await send('consumed', numbered(5));
  await createQueue('consumed.fifo');
  await send('consumed.fifo', ['a1', 'b1', 'a2', 'b2']);

  // A Consumer that is killed leaves its receive unanswered, both in the handlers and in the buffer.
  await createQueue('crashed', { RedrivePolicy: redrive(2) });
  await send('crashed', numbered(4));
  await pool.query(`select from _receive_messages_for_consumer('crashed', '{}', 4, 2, 1)`);

  return [await hold('consumed', 3), await hold('consumed.fifo', 2)];
}

await record<Fixture>(fixtureFile, { format_4: pool }, async () => {
  runCommand({ DATABASE_URL: urlOf('format_4') }, 'migrate');
  // This runs maintenance, which would remove the spent tokens and the unused keys if it ran later.
  await recordSchedules();
  await recordLimits();
  await recordKeys();
  await recordRetries();
  const consumers = await recordConsumers();
  await sleep(1_500);
  const fixture = { handles, keyedIds, state: await readState(pool), dump: dump('format_4') };
  await Promise.all(consumers.map((consumer) => consumer.stop()));
  return fixture;
});
