import { expect, it } from 'vitest';
import { jsonClient } from '../../support/clients.ts';
import { useDatabase } from '../../support/database.ts';
import { nameDeadLetterQueue, storedIn, storeReceived } from '../../support/dead-letters.ts';
import { useServer } from '../../support/server.ts';
import { continueReceivesFor, unlimitedWait } from '../../support/server-events.ts';
import { createQueue, send } from '../../support/standard-calls.ts';

const database = useDatabase();
const { pool } = database;
const server = useServer(database);

/** Returns the ids of a queue with so many exhausted messages in front of one more, and of its dead-letter queue. */
async function createQueues(name: string, count: number) {
  const [source, target] = [await createQueue(pool, {}, name), await createQueue(pool)];
  await nameDeadLetterQueue(pool, source, target, 1);
  await storeReceived(pool, source, count);
  await send(pool, source, ['last']);
  return { source, target };
}

it('ends a short poll at its deadline, and lets the background move the rest', async () => {
  const { source, target } = await createQueues('short', 3_000);
  await createQueues('long', 1_500);
  // A statement moves a thousand messages.
  continueReceivesFor(0);
  const sqs = jsonClient(server.url);
  const receive = async (QueueUrl: string, WaitTimeSeconds: number) => {
    const { Messages = [] } = await sqs.receiveMessage({ QueueUrl, WaitTimeSeconds });
    return Messages.map(({ Body }) => Body);
  };
  const received = await Promise.all([receive('short', 0), receive('long', unlimitedWait())]);
  expect(received).toEqual([[], ['last']]);

  await expect.poll(async () => (await storedIn(pool, source)).length, { timeout: 30_000 }).toBe(1);
  expect(await storedIn(pool, target)).toHaveLength(3_000);
  expect(await receive('short', 10)).toEqual(['last']);
  sqs.destroy();
});
