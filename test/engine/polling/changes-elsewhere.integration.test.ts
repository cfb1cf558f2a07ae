import { randomUUID } from 'node:crypto';
import { beforeAll, describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { useDatabaseProxy } from '../../support/database-proxy.ts';
import { call, receive, send } from '../../support/plain-requests.ts';
import { useServer } from '../../support/server.ts';
import { useWaitingPolls } from '../../support/server-events.ts';
import { requireDefined } from '../../support/values.ts';

const { timeoutsMs } = useWaitingPolls();

const database = useDatabase();
const proxy = useDatabaseProxy(database);
const server = useServer({
  pool: database.pool,
  get url() {
    return proxy.url;
  },
});
const other = useServer(database);

/** Long enough for a poll to leave the first look at its queue to the next due check. */
const wait = { WaitTimeSeconds: 20 };

/** Queues that the server knows as empty, and looked up more than a second ago. */
const known: { queueUrl: string; name: string }[] = [];

beforeAll(async () => {
  await Promise.all(
    Array.from({ length: 4 }, async () => {
      const name = randomUUID();
      const { output } = await call(other.url, 'CreateQueue', {
        QueueName: name,
        Attributes: { ReceiveMessageWaitTimeSeconds: '20' },
      });
      const queueUrl = String(output['QueueUrl']);
      await receive(server.url, queueUrl, { WaitTimeSeconds: 2 });
      known.push({ queueUrl, name });
    }),
  );
});

function takeKnownQueue(): { queueUrl: string; name: string } {
  return requireDefined(known.pop());
}

async function idOf(name: string): Promise<string> {
  const { rows } = await database.pool.query('select id from trunkline.queues where name = $1', [
    name,
  ]);
  return rows[0]?.id;
}

describe('A poll of a queue that was found empty', () => {
  it('looks the queue up only when there is a message', async () => {
    const { queueUrl, name } = takeKnownQueue();
    let sent = '';
    proxy.onSent = (text) => {
      sent += text;
    };
    const poll = receive(server.url, queueUrl, wait);
    poll.catch(() => {});
    // A due check names queues by their ids, and a look-up by their names.
    const id = await idOf(name);
    await expect.poll(() => sent).toContain(`"${id}"`);
    expect(sent).not.toContain(name);
    await send(other.url, queueUrl);
    expect(await poll).toHaveLength(1);
    expect(sent).toContain(name);
  });

  it('fails when the queue was deleted in SQL', async () => {
    const { queueUrl, name } = takeKnownQueue();
    await database.pool.query('select trunkline.delete_queue($1)', [name]);
    expect(await call(server.url, 'ReceiveMessage', { QueueUrl: queueUrl, ...wait })).toMatchObject(
      { status: 400 },
    );
  });

  it('has the wait time that the queue was given in SQL', async () => {
    const { queueUrl, name } = takeKnownQueue();
    // Nobody wakes polls for it, so only the due check can tell.
    await database.pool.query('select trunkline.set_queue_attributes($1, $2)', [
      name,
      { ReceiveMessageWaitTimeSeconds: '3' },
    ]);
    expect(await receive(server.url, queueUrl)).toEqual([]);
    // A wait for the former 20 seconds that ran out would be the last one.
    expect(timeoutsMs(queueUrl).at(-1)).toBeLessThanOrEqual(3_000);
  });

  it('finds messages of a queue that was deleted and created again, twice', async () => {
    const { queueUrl, name } = takeKnownQueue();
    const poll = receive(server.url, queueUrl, wait);
    poll.catch(() => {});
    for (let round = 1; round <= 2; round += 1) {
      // In one transaction, so that the poll always finds a queue of the name.
      await database.pool.query(
        `do $$ begin
          perform trunkline.delete_queue('${name}');
          perform trunkline.create_queue('${name}');
        end $$`,
      );
      const id = await idOf(name);
      let sent = '';
      proxy.onSent = (text) => {
        sent += text;
      };
      await expect.poll(() => sent).toContain(`"${id}"`);
    }
    await send(other.url, queueUrl);
    expect(await poll).toHaveLength(1);
  });
});
