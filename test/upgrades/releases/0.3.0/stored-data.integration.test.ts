import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { Trunkline } from '../../../../src/client/index.ts';
import { migrate } from '../../../../src/migrator/migrate.ts';
import { useDatabase } from '../../../support/database.ts';
import { requireDefined } from '../../../support/values.ts';
import { type Fixture, readFixture, readState, restore, workerRole } from './fixture.ts';

// record.ts shows what 0.3.0 wrote into the database.

const { url, pool } = useDatabase({ isMigrated: false });
const trunkline = new Trunkline(pool);
let fixture: Fixture;
let upgradedState: Fixture['state'];

beforeAll(async () => {
  fixture = readFixture(0);
  await restore(url, fixture.dump);
  await migrate(url);
  upgradedState = await readState(pool);
});

/** Receives and deletes everything available, and returns the bodies. */
async function drain(queueName: string): Promise<string[]> {
  const messages = await trunkline.receiveMessages({ queueName, maxNumberOfMessages: 100 });
  const receiptHandles = messages.map(({ receiptHandle }) => receiptHandle);
  await trunkline.deleteMessageBatch({ queueName, receiptHandles });
  return messages.map(({ body }) => body);
}

/** The kind is also the attribute that filters match. */
async function publish(topicName: string, message: string, kind = message): Promise<void> {
  const messageAttributes = { kind: { dataType: 'String', stringValue: kind } };
  await trunkline.publish({ topicName, message, messageAttributes });
}

it('reports the same topics, subscriptions, failed deliveries, archives, errors and pauses', () => {
  // The upgrade turns the access of the former built-in role into a grant.
  const converted = { role_name: 'trunkline_app', privileges: ['manage', 'publish'] };
  expect(upgradedState).toMatchObject({
    ...fixture.state,
    grants: [converted, ...fixture.state.grants],
  });
  const counts = Object.entries(upgradedState).map(([name, rows]) => [name, rows.length]);
  expect(Object.fromEntries(counts)).toEqual({
    queues: 17,
    messages: 16,
    reasons: 2,
    archived: 5,
    archives: 3,
    topics: 5,
    subscriptions: 13,
    subscriptionAttributes: 13,
    failures: 3,
    grants: 2,
  });
});

it('delivers what was published, and applies the stored filters to new messages', async () => {
  const [large, refund] = ['{"order": {"total": 1000}}', '{"ip": "10.0.0.1"}'];
  const envelopes = (await drain('envelopes')).map((body) => JSON.parse(body));
  expect(
    Object.fromEntries(envelopes.map(({ Message, MessageId }) => [Message, MessageId])),
  ).toEqual({
    [large]: fixture.messageIds[large],
    [refund]: fixture.messageIds[refund],
  });
  const filtered = ['refunds', 'large', 'internal'];
  expect(await Promise.all(filtered.map(drain))).toEqual([[refund], [large], [refund]]);

  const [first, second] = [
    '{"order": {"total": 999}, "host": "a.local"}',
    '{"order": {"total": 1e4}, "ip": "10.0.1.1"}',
  ];
  await publish('events', first, 'order');
  await publish('events', second, 'refunded');
  expect(await Promise.all(filtered.map(drain))).toEqual([[second], [second], [first]]);
  expect(await drain('envelopes')).toHaveLength(2);
});

it('recompiles the escapes in stored wildcards, and keeps other backslashes literal', async () => {
  const kinds = [
    'a*b',
    'a\\xb',
    '\\host1',
    '\\\\host1',
    'C:\\dir1',
    'C:dir1',
    'subdir\\',
    'subdir',
  ];
  // New filters may not have such a backslash, but that must not block other changes.
  await trunkline.setSubscriptionAttributes({
    topicName: 'files',
    queueName: 'before-letter',
    attributes: { RawMessageDelivery: true },
  });
  for (const kind of kinds) {
    await publish('files', kind);
  }
  expect(await drain('before-letter')).toEqual(['C:\\dir1']);
  expect(await drain('trailing')).toEqual(['subdir\\']);

  expect(await drain('before-star')).toEqual(['a*b']);
  expect(await drain('doubled')).toEqual(['\\host1']);
  expect((await drain('excluded')).sort()).toEqual(kinds.filter((kind) => kind !== 'a*b').sort());
});

it('deduplicates a retried publish, and continues the groups of a FIFO topic', async () => {
  const publishOnce = (message: string) =>
    trunkline.publish({
      topicName: 'prices.fifo',
      message,
      messageGroupId: 'p',
      messageDeduplicationId: message,
    });
  expect((await publishOnce('p1')).messageId).toBe(fixture.messageIds['p1']);
  await publishOnce('p3');
  const bodies = await drain('catalog.fifo');
  expect(bodies.filter((body) => body !== 'q1')).toEqual(['p1', 'p2', 'p3']);
  expect(bodies).toHaveLength(4);
});

it('keeps undelivered messages, and resumes a subscription whose queue returns', async () => {
  const undelivered = (await drain('undelivered')).map((body) => JSON.parse(body).Message);
  expect(undelivered.sort()).toEqual(['dead-lettered', 'dropped']);
  await expect(publish('alerts', 'refused')).rejects.toMatchObject({ code: 'DeliveryFailed' });
  await trunkline.createQueue({ queueName: 'dropped' });
  await publish('alerts', 'new');
  expect(await drain('dropped')).toHaveLength(1);
  expect(await drain('undelivered')).toHaveLength(1);
});

it('keeps the topic grants of a role, and its subscription dependent on its queue grant', async () => {
  const client = await pool.connect();
  onTestFinished(() => client.release(true));
  await client.query(`set role ${workerRole}`);
  await client.query(`select trunkline.publish('audits', 'new')`);
  await expect(client.query(`select trunkline.publish('events', 'new')`)).rejects.toMatchObject({
    code: '42501',
  });
  expect(await drain('audit-log')).toEqual(['new']);
  await pool.query('select trunkline.revoke_queues($1)', [workerRole]);
  await expect(publish('audits', 'refused')).rejects.toMatchObject({ code: 'DeliveryFailed' });
});

it.each(['', '.fifo'])(
  'keeps jobs%s paused until it is resumed, and replays its archive',
  async (suffix) => {
    const queueName = `jobs${suffix}`;
    const messageIds = [requireDefined(fixture.messageIds[`done${suffix}`])];
    expect(await trunkline.replayMessages({ queueName, messageIds })).toMatchObject([
      { outcome: 'replayed' },
    ]);
    expect(await drain(queueName)).toEqual([]);
    expect(await trunkline.resumeQueue({ queueName })).toBe(true);
    expect((await drain(queueName)).sort()).toEqual([`done${suffix}`, `waiting${suffix}`]);
    expect(await drain(`failed${suffix}`)).toEqual([`poison${suffix}`]);
  },
);

it('archives an in-flight message with its error, and keeps the totals exact', async () => {
  await trunkline.deleteMessage({ queueName: 'jobs', receiptHandle: fixture.receiptHandle });
  await trunkline.runMaintenance();
  const archived = await pool.query(
    `select outcome, last_error from trunkline.archived_messages where body = 'failing'`,
  );
  expect(archived.rows).toEqual([{ outcome: 'deleted', last_error: 'Timeout' }]);
  const totals = await pool.query(
    `select message_count = (
      select count(*) from trunkline.archived_messages as entry where entry.queue_name = archive.queue_name
    ) as is_exact
    from trunkline.archive_statistics as archive`,
  );
  expect(totals.rows).toEqual(Array(3).fill({ is_exact: true }));
});
