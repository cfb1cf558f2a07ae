import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { WaitingPolls } from '../../src/engine/polling/waiting-polls.ts';
import { limits } from '../../src/sqs/limits.ts';
import type { Credentials } from '../support/clients.ts';
import { useDatabase } from '../support/database.ts';
import { openServer } from '../support/server.ts';
import { until, useWaitingPolls } from '../support/server-events.ts';
import { call, createQueue, send } from '../support/sql-api-calls.ts';
import {
  encryptionKey,
  otherAccount,
  ownAccount,
  policyOf,
  TestKeys,
  useGuardedServer,
} from './access-keys.ts';
import { places, sign, sqsRequest, submit } from './requests.ts';

/** A poll that is already waiting loses its access as a new request does. */

const server = useGuardedServer();
const { pool } = server.database;
const { untilWaiting } = useWaitingPolls();

// The tests are concurrent, so the limit is raised for all of them.
const WaitTimeSeconds = 600;
const { maximum } = limits.receiveWaitSeconds;
beforeAll(() => void Object.assign(limits.receiveWaitSeconds, { maximum: WaitTimeSeconds }));
afterAll(() => void Object.assign(limits.receiveWaitSeconds, { maximum }));

const sendOnly = policyOf({ Action: 'sqs:SendMessage' });
const unlessClosed = { Condition: { Null: { 'aws:ResourceTag/closed': true } } };
const openToAll = policyOf({ Principal: '*', ...unlessClosed });

/** Who polls, and what allows it. */
const callers = {
  'a key with its own policy': { key: policyOf(unlessClosed), account: ownAccount, queue: '' },
  "a key with the queue's policy": { key: sendOnly, account: ownAccount, queue: openToAll },
  'a key of another account': { key: policyOf({}), account: otherAccount, queue: openToAll },
  'an unsigned request': { key: undefined, account: ownAccount, queue: openToAll },
};
type Caller = keyof typeof callers;
const [byKey, byQueue, foreign, unsigned] = Object.keys(callers) as [
  Caller,
  Caller,
  Caller,
  Caller,
];

/** Changes are made in the database, as by another server. */
type Change = (queue: string, accessKeyId: string) => Promise<unknown>;
const keyGets =
  (change: { isEnabled?: boolean; policy?: string }): Change =>
  (_queue, id) =>
    server.keys.store.change(id, change);
const queueGets =
  (Policy: string): Change =>
  (queue_name) =>
    call(pool, 'set_queue_attributes', { queue_name, attributes: { Policy } });

const changes: [string, Change, Caller[]][] = [
  ['its key is disabled', keyGets({ isEnabled: false }), [byKey, byQueue, foreign]],
  ['its key is deleted', (_, id) => server.keys.store.delete(id, true), [byKey, byQueue, foreign]],
  ["its key's Allow is removed", keyGets({ policy: sendOnly }), [byKey, foreign]],
  [
    'its key gets a Deny',
    keyGets({ policy: policyOf({}, { Effect: 'Deny', Action: 'sqs:ReceiveMessage' }) }),
    [byKey, byQueue, foreign],
  ],
  ["the queue's Allow is removed", queueGets(''), [byQueue, foreign, unsigned]],
  [
    'the queue gets a Deny',
    queueGets(
      policyOf({ Principal: '*' }, { Effect: 'Deny', Principal: '*', Action: 'sqs:Receive*' }),
    ),
    [byKey, byQueue, foreign, unsigned],
  ],
  [
    'the queue gets a tag that fails a condition',
    (queue_name) => call(pool, 'tag_queue', { queue_name, tags: { closed: 'yes' } }),
    [byKey, byQueue, unsigned],
  ],
];

function poller(url: string, queue: string, key?: Credentials, place?: (typeof places)[number]) {
  return (seconds: number) => {
    const input = { QueueUrl: `${url}/${ownAccount}/${queue}`, WaitTimeSeconds: seconds };
    const request = sqsRequest(url, 'ReceiveMessage', input);
    return submit(url, key ? sign(request, key, place && { place }) : request);
  };
}

async function startPoll(caller: Caller, place: (typeof places)[number]) {
  const { key: policy, account: accountId, queue: Policy } = callers[caller];
  const queue = await createQueue(pool, Policy ? { Policy } : {});
  const key = policy === undefined ? undefined : await server.keys.issue(policy, { accountId });
  const poll = poller(server.url, queue, key, place);
  const waiting = poll(WaitTimeSeconds);
  await untilWaiting(queue);
  return { queue, accessKeyId: key?.accessKeyId ?? '', poll, waiting };
}

describe.each(changes)('When %s', { concurrent: true }, (_name, change, affected) => {
  const cases = affected.flatMap((caller) =>
    (caller === byKey ? places : (['header'] as const)).map((place) => [caller, place] as const),
  );

  it.each(cases)('the poll of %s gets no message (%s)', async (caller, place) => {
    const { queue, accessKeyId, poll, waiting } = await startPoll(caller, place);
    await change(queue, accessKeyId);
    await until(async () => (await poll(0)).status === 403);
    await send(pool, queue, 'secret');
    expect((await waiting).status).toBe(403);
    expect(await call(pool, 'receive_message', { queue_name: queue })).toMatchObject([
      { body: 'secret', receive_count: 1 },
    ]);
  });
});

it.each([byKey, byQueue, foreign, unsigned])('%s keeps an access that remains', async (caller) => {
  const { queue, waiting } = await startPoll(caller, 'header');
  await call(pool, 'tag_queue', { queue_name: queue, tags: { team: 'shop' } });
  await send(pool, queue, 'welcome');
  expect(await waiting).toMatchObject({ status: 200, body: expect.stringContaining('welcome') });
});

it('refuses a new poll at a queue that is known to be empty', async () => {
  const queue = await createQueue(pool);
  const allowed = poller(server.url, queue, await server.keys.issue());
  await allowed(0);
  // A real wait can be woken at any time, and would then take the ordinary path.
  const staysEmpty = vi.spyOn(WaitingPolls.prototype, 'staysEmpty').mockResolvedValue(true);
  onTestFinished(() => staysEmpty.mockRestore());
  for (const key of [await server.keys.issue(sendOnly), undefined]) {
    expect((await poller(server.url, queue, key)(20)).status).toBe(403);
  }
  expect((await allowed(20)).status).toBe(200);
  expect(staysEmpty).toHaveBeenCalledOnce();
});

describe('When the first key is created', () => {
  const database = useDatabase();

  it('an unsigned poll gets no message', async () => {
    const { url, close } = await openServer(database.url, {
      access: { rootKey: undefined, encryptionKeys: [encryptionKey], isOpenWithoutKeys: true },
    });
    onTestFinished(close);
    const queue = await createQueue(database.pool);
    const poll = poller(url, queue);
    const waiting = poll(WaitTimeSeconds);
    await untilWaiting(queue);
    await new TestKeys(database).issue();
    await until(async () => (await poll(0)).status === 403);
    await send(database.pool, queue, 'secret');
    expect((await waiting).status).toBe(403);
  });
});
