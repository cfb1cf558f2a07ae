// Writes the fixture with 0.6.0. ../../recorder.ts shows how to run it.
//
// Keys and limits store transaction IDs. Run `pg_resetwal --epoch=1` on the scratch cluster first, so that they lie in
// the future of a test's cluster, as they do when a busy database is restored into a new one.
import { setTimeout as sleep } from 'node:timers/promises';
import { Pool } from 'pg';
import { numbered, queueWriter } from '../../queue-writer.ts';
import { dump, importLibrary, record, runCommand, urlOf } from '../../recorder.ts';
import { type Fixture, fixtureFile, readState } from './fixture.ts';

const { Trunkline } = await importLibrary();
const pool = new Pool({ connectionString: urlOf('format_4'), options: '-c search_path=trunkline' });
const trunkline = new Trunkline(pool);
const handles: Fixture['handles'] = {};
const keyedIds: Fixture['keyedIds'] = {};
const { createQueue, send, receive, recordLimits } = queueWriter(pool, trunkline, handles);

/** Gives the first two messages back, as a Consumer does with its buffer when it stops. */
async function recordGivenBack(queueName: string, bodies: string[]): Promise<void> {
  await createQueue(queueName);
  await send(queueName, bodies);
  handles[queueName] = await receive(queueName, 2);
  await pool.query('select _release_messages_for_consumer($1, $2, 0, true)', [
    queueName,
    handles[queueName],
  ]);
}

/** A send adds a successor while a receive has locked the key's message. The rollback leaves both waiting. */
async function recordSuccessor(queueName: string): Promise<void> {
  const request = { queueName, messageKey: queueName };
  await createQueue(queueName);
  await trunkline.sendKeyedMessage({ ...request, messageBody: 'first' });
  const receiver = await pool.connect();
  try {
    await receiver.query('begin');
    await receiver.query('select from receive_message($1)', [queueName]);
    const { messageId } = await trunkline.sendKeyedMessage({ ...request, messageBody: 'second' });
    keyedIds[queueName] = messageId;
    await receiver.query('rollback');
  } finally {
    receiver.release();
  }
}

async function recordExpedited(): Promise<void> {
  const queueName = 'expedited.fifo';
  await createQueue(queueName, { DelaySeconds: 900 });
  await send(queueName, ['a1', 'a2', 'b1']);
  await pool.query(
    `select expedite_messages($1, array(select message_id from queue_messages where queue_name = $1 and body = 'a1'))`,
    [queueName],
  );
}

async function recordSpentRate(): Promise<void> {
  const queueName = 'spent';
  await createQueue(queueName);
  await trunkline.setQueueLimits({ queueName, maxPerSecond: 0.0001 });
  await send(queueName, numbered(2));
  await receive(queueName, 1);
}

await record<Fixture>(fixtureFile, { format_4: pool }, async () => {
  runCommand({ DATABASE_URL: urlOf('format_4') }, 'migrate');
  await recordGivenBack('given-back', numbered(5));
  await recordGivenBack('given-back.fifo', ['a1', 'a2', 'b1', 'c1']);
  await recordSuccessor('succeeded');
  await recordSuccessor('canceled');
  await recordExpedited();
  await recordLimits();
  await recordSpentRate();
  await sleep(1_500);
  return { handles, keyedIds, state: await readState(pool), dump: dump('format_4') };
});
