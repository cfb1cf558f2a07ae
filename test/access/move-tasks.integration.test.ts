import { randomUUID } from 'node:crypto';
import type { Pool } from 'pg';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { DatabaseSettings, PerDatabase } from '../../src/config/database-settings.ts';
import { StatementRunner } from '../../src/postgres/statements/statement.ts';
import { MessageMoveTasks } from '../../src/postgres/stores/message-move-tasks.ts';
import { QueueStore } from '../../src/postgres/stores/queue-store.ts';
import type { Credentials } from '../support/clients.ts';
import { useDatabase } from '../support/database.ts';
import { openServer } from '../support/server.ts';
import { call, createQueue, send } from '../support/sql-api-calls.ts';
import {
  guardedAccess,
  ownAccount,
  policyOf,
  rootKey,
  TestKeys,
  useGuardedServer,
} from './access-keys.ts';
import { sign, sqsRequest, submit } from './requests.ts';

/** A move task without a destination sends to every queue that its dead letters came from. */

const server = useGuardedServer();
const { pool } = server.database;
const withoutKeys = useDatabase();

const arnOf = (name: string) => `arn:aws:sqs:us-east-1:${ownAccount}:${name}`;
const denying = (name: string) =>
  policyOf({}, { Effect: 'Deny', Action: 'sqs:SendMessage', Resource: arnOf(name) });
const redrivingTo = (dead: string) => ({
  RedrivePolicy: { deadLetterTargetArn: arnOf(dead), maxReceiveCount: 1 },
});

/** Returns `started`, or the error's message. */
async function start(dead: string, key: Credentials, more = {}, url = server.url): Promise<string> {
  const request = sqsRequest(url, 'StartMessageMoveTask', { SourceArn: arnOf(dead), ...more });
  const { status, body } = await submit(url, sign(request, key));
  return status === 200 ? 'started' : JSON.parse(body).message;
}

/** The queue `former` has left a dead letter and dropped its redrive policy. */
async function createQueues(database: Pool = pool) {
  const dead = await createQueue(database);
  const current = await createQueue(database, redrivingTo(dead));
  const former = await createQueue(database, redrivingTo(dead));
  await send(database, former, 'failed');
  await database.query(
    `select trunkline.dead_letter_message($1, receipt_handle, 'Bad') from trunkline.receive_message($1)`,
    [former],
  );
  const attributes = { RedrivePolicy: '' };
  await call(database, 'set_queue_attributes', { queue_name: former, attributes });
  return { dead, current, former };
}

describe('A former source', () => {
  it("refuses the task by a Deny in the key's policy", async () => {
    const { dead, former } = await createQueues();
    expect(await start(dead, await server.keys.issue(denying(former)))).toContain(
      `sqs:sendmessage on resource: ${arnOf(former)} with an explicit deny in an identity-based`,
    );
    expect(await call(pool, 'list_message_move_tasks', { source_queue_name: dead })).toEqual([]);
  });

  it('refuses the task by a Deny in its own policy, but not to the root key', async () => {
    const { dead, former } = await createQueues();
    const Policy = policyOf({ Effect: 'Deny', Principal: '*', Action: 'sqs:SendMessage' });
    await call(pool, 'set_queue_attributes', { queue_name: former, attributes: { Policy } });
    expect(await start(dead, await server.keys.issue())).toContain('deny in a resource-based');
    expect(await start(dead, rootKey)).toBe('started');
  });

  it('refuses the task by a Deny that names one of its tags', async () => {
    const { dead, former } = await createQueues();
    await call(pool, 'tag_queue', { queue_name: former, tags: { stage: 'live' } });
    const Condition = { StringEquals: { 'aws:ResourceTag/stage': 'live' } };
    const key = await server.keys.issue(policyOf({}, { Effect: 'Deny', Condition }));
    expect(await start(dead, key)).toContain(`${arnOf(former)} with an explicit deny`);
  });

  it('needs no Allow to get its dead letters back', async () => {
    const { dead, current, former } = await createQueues();
    const key = await server.keys.issue(policyOf({ Resource: [dead, current].map(arnOf) }));
    expect(await start(dead, key)).toBe('started');
    await expect
      .poll(() => call(pool, 'receive_message', { queue_name: former }))
      .toMatchObject([{ body: 'failed' }]);
  });

  it('does not count once its dead letters are gone', async () => {
    const { dead, former } = await createQueues();
    await pool.query(
      'select trunkline.delete_message($1, receipt_handle) from trunkline.receive_message($1)',
      [dead],
    );
    expect(await start(dead, await server.keys.issue(denying(former)))).toBe('started');
  });

  it('does not count once it is deleted', async () => {
    const { dead, former } = await createQueues();
    await call(pool, 'delete_queue', { queue_name: former });
    expect(await start(dead, await server.keys.issue(denying(former)))).toBe('started');
  });

  it('does not count for a task with a destination', async () => {
    const { dead, current, former } = await createQueues();
    const key = await server.keys.issue(denying(former));
    expect(await start(dead, key, { DestinationArn: arnOf(current) })).toBe('started');
  });
});

it('checks each of 1,001 current sources, with a few statements', async () => {
  const [dead, prefix] = [await createQueue(pool), randomUUID()];
  for (let from = 1_000; from <= 2_000; from += 100) {
    await pool.query(
      'select trunkline.create_queue($1::text || n, $2) from generate_series($3, least($3 + 99, 2000)) as n',
      [prefix, redrivingTo(dead), from],
    );
  }
  for (const name of [1_000, 1_499, 1_500, 2_000].map((number) => prefix + number)) {
    const key = await server.keys.issue(
      policyOf({ Resource: undefined, NotResource: arnOf(name) }),
    );
    expect(await start(dead, key)).toContain(`${arnOf(name)} because no identity-based policy`);
  }
  const key = await server.keys.issue();
  const run = vi.spyOn(StatementRunner.prototype, 'run');
  onTestFinished(() => run.mockRestore());
  expect(await start(dead, key)).toBe('started');
  const aboutSources = run.mock.calls.filter(([, values]) => String(values).includes(prefix));
  expect(aboutSources.length).toBeLessThan(10);
});

it('looks up no source for a caller without policies', async () => {
  const lookups = [
    vi.spyOn(QueueStore.prototype, 'listDeadLetterSourceNames'),
    vi.spyOn(MessageMoveTasks.prototype, 'listOrigins'),
  ];
  const open = await openServer(withoutKeys.url);
  onTestFinished(async () => {
    vi.restoreAllMocks();
    await open.close();
  });
  const { dead } = await createQueues(withoutKeys.pool);
  expect(await start(dead, rootKey, {}, open.url)).toBe('started');
  expect(await start((await createQueues()).dead, rootKey)).toBe('started');
  expect(lookups.map(({ mock }) => mock.calls)).toEqual([[], []]);
});

describe('With two databases', () => {
  const [main, second] = [useDatabase(), useDatabase()];

  it('finds the former sources of a queue whose dead letters are still in its old place', async () => {
    const { dead, former } = await createQueues(second.pool);
    const settings = { directUrl: undefined, takesNewQueues: true, queuePatterns: [] };
    const databases: PerDatabase<DatabaseSettings> = [
      { ...settings, name: 'main', url: main.url },
      { ...settings, name: 'second', url: second.url },
    ];
    const { url, close } = await openServer(main.url, { databases, access: guardedAccess });
    onTestFinished(close);
    const key = await new TestKeys(main).issue(denying(former));
    expect(await start(dead, key, {}, url)).toContain('explicit deny');

    // A locked message cannot be transferred.
    const locker = await second.pool.connect();
    onTestFinished(() => locker.release(true));
    await locker.query('begin; select from trunkline.messages for update');
    await second.pool.query(
      `select trunkline._queue_to_move(id, 'main') from trunkline.queues where name = $1`,
      [dead],
    );
    const arrived = `select from trunkline.queues where name = $1 and previous_home = 'second'`;
    await expect.poll(async () => (await main.pool.query(arrived, [dead])).rowCount).toBe(1);
    expect((await main.pool.query('select from trunkline.messages')).rowCount).toBe(0);
    expect(await start(dead, key, {}, url)).toContain('explicit deny');
  });
});
