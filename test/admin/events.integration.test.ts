import { hostname } from 'node:os';
import { expect, it } from 'vitest';
import { encryptionKey, policyOf, rootKey, useGuardedServer } from '../access/access-keys.ts';
import { hasBrowser, useBrowser } from '../support/browser.ts';
import type { Credentials } from '../support/clients.ts';
import { commandsFor } from '../support/command.ts';
import { useDatabase } from '../support/database.ts';
import { createQueue } from '../support/sql-api-calls.ts';
import { openConsole } from './console/console-port.ts';
import { consoleUrl, expectNoBarriers } from './console/pages.ts';
import { applyText } from './declared-queues/apply-text.ts';

const server = useGuardedServer();
const { database } = server;
const { pool } = database;
const unguarded = useDatabase();
const browser = useBrowser();
const { runJson, runText } = commandsFor(
  { DATABASE_URL: database.url, USER: 'olga' },
  { allowsRemarks: true },
);

const openGuardedConsole = () =>
  openConsole(database, {
    access: { rootKey, encryptionKeys: [encryptionKey], isOpenWithoutKeys: false },
  });

function headersOf({ accessKeyId, secretAccessKey }: Credentials) {
  return { authorization: `Basic ${btoa(`${accessKeyId}:${secretAccessKey}`)}` };
}

async function actionsOf(queue: string, actor: string, source: string): Promise<string[]> {
  const { rows } = await pool.query(
    `select concat_ws(' ', action, details -> 'message_count') as action
    from trunkline.queue_events
    where (queue_name, actor, source) = ($1, $2, $3)
    order by occurred_at`,
    [queue, actor, source],
  );
  return rows.map((row) => row.action);
}

async function sendDelayed(queue: string, count: number): Promise<void> {
  await pool.query(
    `select trunkline.send_message($1, 'body ' || n, delay_seconds => 900) from generate_series(1, $2) as n`,
    [queue, count],
  );
}

it('names the access key of each HTTP request', async () => {
  const key = await server.keys.issue();
  const [ann, root] = [server.client('JSON', key), server.client('JSON')];
  const { QueueUrl } = await ann.createQueue({ QueueName: 'http' });
  const SourceArn = 'arn:aws:sqs:us-east-1:000000000000:http';
  await createQueue(pool, {
    RedrivePolicy: { deadLetterTargetArn: SourceArn, maxReceiveCount: 1 },
  });
  await Promise.all([
    ann.setQueueAttributes({ QueueUrl, Attributes: { DelaySeconds: '1' } }),
    root.tagQueue({ QueueUrl, Tags: { team: 'a' } }),
  ]);
  await ann.untagQueue({ QueueUrl, TagKeys: ['team'] });
  const Label = 'partner';
  await ann.addPermission({ QueueUrl, Label, AWSAccountIds: ['111111111111'], Actions: ['*'] });
  await ann.removePermission({ QueueUrl, Label });
  await ann.startMessageMoveTask({ SourceArn });
  await ann.purgeQueue({ QueueUrl });
  await ann.deleteQueue({ QueueUrl });
  expect(await actionsOf('http', `root (${rootKey.accessKeyId})`, 'http')).toEqual(['tag_queue']);
  expect(await actionsOf('http', `ann (${key.accessKeyId})`, 'http')).toEqual([
    'create_queue',
    'set_queue_attributes',
    'untag_queue',
    'add_permission',
    'remove_permission',
    'start_message_move_task',
    'purge_queue 0',
    'delete_queue 0',
  ]);
});

it('names the user of the command line, and lists the events', async () => {
  const queue = await createQueue(pool);
  await sendDelayed(queue, 1_200);
  for (const words of [
    ['pause', queue],
    ['resume', queue],
    ['limits', queue, '--max-in-flight', '5'],
    ['archive', queue, '--retention', '1h'],
    ['expedite', queue, '--state', 'delayed', '--yes'],
    ['discard', queue, '--search', 'body 77', '--yes'],
    ['replay', queue, '--state', 'archived', '--yes'],
    ['schedules', 'create', 'daily', 'a', '--queue', queue, '--cron', '@daily'],
    ['schedules', 'delete', 'daily'],
    ['purge', queue, '--yes'],
  ]) {
    await runText(words);
  }
  const actor = `olga@${hostname()}`;
  expect(await actionsOf(queue, actor, 'cli')).toEqual([
    'pause_queue',
    'set_queue_attributes',
    'resume_queue',
    'set_queue_attributes',
    'set_queue_limits',
    'set_archive_retention',
    'expedite_messages 1200',
    'discard_messages 11',
    'replay_messages 11',
    'create_schedule',
    'delete_schedule',
    'purge_queue 1200',
  ]);

  await pool.query('select trunkline.delete_queue($1)', [queue]);
  expect(await runJson(['events', queue, '--action', 'purge_queue', '--since', '1h'])).toEqual([
    expect.objectContaining({ queueName: queue, actor, details: { message_count: 1200 } }),
  ]);
  expect(await runText(['events', '--limit', '2'])).toMatch(
    /delete_queue .*\n.* purge_queue +olga@\S+ +cli +1,200 messages\nThere are older events/,
  );
  expect(await runText(['events', '--limit', '2', '--json'])).toContain('There are older events');
  expect(await runText(['events', 'absent', '--since', '9999999999d'])).toContain('No events');
  expect(await runText(['events', '--limit', '0'], { exitCode: 1 })).toContain('between 1 and');
});

it('records what a queues file changes, and nothing for a dry run or a repeat', async () => {
  const text = `queues:
  declared: { attributes: { VisibilityTimeout: 45 }, limits: { maxInFlight: 2 } }
schedules:
  nightly: { queueName: declared, cron: '@daily', messageBody: a }`;
  for (const isDryRun of [true, false, false]) {
    await applyText(text, { DATABASE_URL: database.url }, isDryRun);
  }
  const events = await runJson(['events', 'declared']);
  expect(events.reverse()).toEqual(
    ['create_queue', 'set_queue_attributes', 'set_queue_limits', 'create_schedule'].map((action) =>
      expect.objectContaining({ action, source: 'queues_file' }),
    ),
  );
});

it('names the user of the console', async () => {
  const call = await openGuardedConsole();
  const key = await server.keys.issue();
  const [queue, to] = [await createQueue(pool), await createQueue(pool)];
  await sendDelayed(queue, 5);
  await pool.query(
    `select trunkline.create_schedule('hourly', $1, message_body => 'a', cron => '@yearly')`,
    [queue],
  );
  const { rows } = await pool.query(
    'select id::text from trunkline.messages where queue_id = (select id from trunkline.queues where name = $1)',
    [queue],
  );
  for (const [path, body] of [
    [`queues/${queue}/pause`, {}],
    [`queues/${queue}/archive`, { retentionSeconds: 60 }],
    [`queues/${queue}/messages/delete`, { ids: [rows[0].id] }],
    [`queues/${queue}/messages/move`, { ids: [rows[1].id], to }],
    [`queues/${queue}/messages/expedite`, { filter: {}, isDryRun: false }],
    ['schedules/pause', { name: 'hourly' }],
    ['actions/PurgeQueue', { QueueUrl: `http://localhost/000000000000/${queue}` }],
  ] as const) {
    expect((await call(path, { body, headers: headersOf(key) })).status, path).toBe(200);
  }
  expect(await actionsOf(queue, `ann (${key.accessKeyId})`, 'console')).toEqual([
    'pause_queue',
    'set_queue_attributes',
    'set_archive_retention',
    'discard_messages 1',
    'redrive_messages 1',
    'expedite_messages 3',
    'pause_schedule',
    'purge_queue 3',
  ]);
});

it("shows a queue's events to the keys that may view it", async () => {
  const call = await openGuardedConsole();
  await pool.query(`select trunkline.create_queue('mine'), trunkline.create_queue('theirs')`);
  await pool.query(`select trunkline.pause_queue('mine'), trunkline.delete_queue('theirs')`);
  const key = await server.keys.issue(policyOf({ Resource: 'arn:aws:sqs:*:*:mine' }));
  const get = (path: string, as = key) => call(`queues/${path}`, { headers: headersOf(as) });
  expect((await get('mine/events?limit=1')).body).toMatchObject({
    events: [{ action: 'pause_queue' }],
    hasMore: true,
  });
  expect((await get('mine/events?offset=1')).body).toMatchObject({
    events: [{ action: 'create_queue' }],
    hasMore: false,
  });
  expect((await get('mine/events?action=%00')).status).toBe(400);
  expect((await get('theirs/events')).status).toBe(403);
  expect((await get('theirs/events', rootKey)).body.events).toHaveLength(2);
  const stranger = await server.keys.issue(policyOf({}), { accountId: '111111111111' });
  expect((await get('mine/events', stranger)).body.events).toEqual([]);
});

it.skipIf(!hasBrowser)("lists the events on a queue's page, also after its deletion", async () => {
  await unguarded.pool.query(`
    select trunkline.create_queue('mail');
    select trunkline.set_queue_attributes('mail', '{"VisibilityTimeout": 60}');
  `);
  const page = await browser.open(`${await consoleUrl(unguarded)}queues/mail/events`);
  await page.getByText('VisibilityTimeout: 30 → 60').waitFor();
  await expectNoBarriers(page);
  await page.getByLabel('Kind of event').selectOption('Purged');
  await page.getByText('No events').waitFor();
  await unguarded.pool.query(`select trunkline.delete_queue('mail')`);
  await page.getByRole('cell', { name: 'Deleted' }).waitFor();
});
