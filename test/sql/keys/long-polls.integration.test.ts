import { randomUUID } from 'node:crypto';
import { expect, it, onTestFinished } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { inMainDatabase } from '../../support/other-databases.ts';
import { createQueue, receive } from '../../support/plain-requests.ts';
import { useServer } from '../../support/server.ts';
import { unlimitedWait, useWaitingPolls } from '../../support/server-events.ts';
import { openParty } from '../../support/sessions.ts';
import { sendKeyed } from './keyed-calls.ts';

const { untilWaiting } = useWaitingPolls();
const database = useDatabase();
const server = useServer(database);

it.each([
  ['keep', 0, 'old'],
  ['replace', 900, 'new'],
])('wakes a long poll after a %s commits', async (on_conflict, delay_seconds, body) => {
  const queue = randomUUID();
  const queueUrl = await createQueue(server.url, queue, inMainDatabase);
  const { message_id } = await sendKeyed(database.pool, queue, 'old', { delay_seconds });
  const sender = await openParty(database);
  await sender.begin();
  // A send locks a due message only during its first half second, so this one takes the time of the first send.
  await sender.client.query(
    `select trunkline._store_keyed_message(
      trunkline._require_queue(queue_id), message_key,
      trunkline._message_batch(array['new'], p_delays_seconds => array[1::bigint]), $2, null,
      case when visible_at <= now() then sent_at end
    )
    from trunkline.messages where message_id = $1`,
    [message_id, on_conflict === 'replace'],
  );
  const controller = new AbortController();
  onTestFinished(() => controller.abort());
  const [messages] = await Promise.all([
    receive(server.url, queueUrl, { WaitTimeSeconds: unlimitedWait() }, controller.signal),
    untilWaiting(queue).then(() => sender.commit()),
  ]);
  expect(messages).toMatchObject([{ Body: body }]);
});
