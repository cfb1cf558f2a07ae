import { beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { StatementRunner } from '../../../src/postgres/statements/statement.ts';
import {
  encryptionKey,
  type PolicyStatement,
  policyOf,
  rootKey,
  TestKeys,
} from '../../access/access-keys.ts';
import { hasBrowser, useBrowser } from '../../support/browser.ts';
import { useDatabase } from '../../support/database.ts';
import { isNightly } from '../../support/run-length.ts';
import { openConsole } from './console-port.ts';
import { consoleUrl, createQueue, expectNoBarriers } from './pages.ts';
import { createSource, fail } from './shared-dead-letters.ts';

const database = useDatabase();
const { pool } = database;
const browser = useBrowser();

/** The queues, topics and schedules of the team sort after those of others, by name and by messages. */
beforeAll(async () => {
  await pool.query(`
    select trunkline.create_queue('busy-' || n) from generate_series(1, 1100) as n;
    select trunkline.send_message_batch('busy-' || n, array['a', 'b']) from generate_series(1, 1100) as n;
    select trunkline.create_topic('busy-' || n) from generate_series(1, 250) as n;
    select trunkline.create_topic('team-events'), trunkline.create_topic('team-logs')`);
  await createQueue(pool, 'team-failed');
  await createSource(pool, 'team-orders', 'team-failed');
  await createQueue(pool, 'team.fifo', { FifoQueue: true });
  await fail(pool, 'team-orders', 40);
  await pool.query(`
    select trunkline.create_schedule('busy-' || n, queue_name => 'busy-' || n, message_body => 'a', cron => '0 0 1 1 *')
    from generate_series(1, 450) as n;
    select trunkline.create_schedule('team-1', queue_name => 'team-orders', message_body => 'a', cron => '0 0 1 1 *');
    select trunkline.create_schedule('team-2', topic_name => 'team-events', message_body => 'a', cron => '0 0 1 1 *')`);
}, 120_000);

async function signIn(...statements: PolicyStatement[]) {
  const call = await openConsole(database, {
    access: { rootKey, encryptionKeys: [encryptionKey], isOpenWithoutKeys: false },
  });
  const key = await new TestKeys(database).issue(policyOf(...statements));
  onTestFinished(async () => {
    await pool.query('delete from trunkline.access_keys');
  });
  const headers = { authorization: `Basic ${btoa(`${key.accessKeyId}:${key.secretAccessKey}`)}` };
  return async (path: string) => (await call(path, { headers })).body;
}

const team = { Action: '*', Resource: 'arn:aws:*:*:*:team*' };
const namesOf = (items: { name: string }[]) => items.map(({ name }) => name);

it('filters, sorts and totals all queues before it takes a page', async () => {
  const call = await openConsole(database);
  const list = async (query: string) => (await call(`queues?${query}`)).body;
  expect(await list('show=dead-letters')).toMatchObject({
    queues: [{ name: 'team-orders', deadLettersWaiting: 40 }],
    hasMore: false,
  });
  expect(namesOf((await list('show=fifo')).queues)).toEqual(['team.fifo']);
  expect(namesOf((await list('sort=dead-letters&limit=1')).queues)).toEqual(['team-orders']);
  const [first, second] = [await list(''), await list('offset=1000')];
  expect(first).toMatchObject({ hasMore: true, totals: { queues: 1103, visible: 2240 } });
  expect(first.queues[0].name).toBe('team-failed');
  expect(second.hasMore).toBe(false);
  expect(second.queues[0].lastHour).toHaveLength(30);
  expect(new Set(namesOf([...first.queues, ...second.queues])).size).toBe(1103);
  for (const query of ['show=other', 'sort=constructor', 'offset=-1', 'search=%00']) {
    expect([query, (await call(`queues?${query}`)).status]).toEqual([query, 400]);
  }
});

it('authorizes queues, topics and schedules before it takes a page', async () => {
  const get = await signIn(team);
  const { queues, ...rest } = await get('queues?sort=name');
  expect(namesOf(queues)).toEqual(['team-failed', 'team-orders', 'team.fifo']);
  expect(rest).toMatchObject({ hasMore: false, totals: { queues: 3, visible: 40 } });
  expect(await get('topics?limit=1')).toMatchObject({
    topics: [{ topicName: 'team-events' }],
    hasMore: true,
  });
  expect(await get('topics?offset=1')).toMatchObject({
    topics: [{ topicName: 'team-logs' }],
    hasMore: false,
  });
  expect(await get('schedules?limit=1')).toMatchObject({
    schedules: [{ name: 'team-1' }],
    hasMore: true,
  });
  expect(await get('schedules?offset=1')).toMatchObject({
    schedules: [{ name: 'team-2' }],
    hasMore: false,
  });
  expect(await get('schedules?prefix=busy')).toMatchObject({ schedules: [], hasMore: false });
});

it.each([
  [{ Action: '*' }, 200, 2],
  [team, 2, 5],
])('lists schedules for the key %j with a few statements', async (statement, count, statements) => {
  const get = await signIn(statement);
  const run = vi.spyOn(StatementRunner.prototype, 'run');
  onTestFinished(() => run.mockRestore());
  expect((await get('schedules')).schedules).toHaveLength(count);
  expect(run.mock.calls.filter(([text]) => !text.includes('access_key'))).toHaveLength(statements);
});

it("applies each target's policy and tags to its schedules", async () => {
  await pool.query(`select trunkline.tag_queue('busy-449', '{"team": "ours"}')`);
  const Statement = { Effect: 'Allow', Principal: '*', Action: 'sqs:GetQueueAttributes' };
  await pool.query(`select trunkline.set_queue_attributes('busy-99', $1)`, [
    { Policy: JSON.stringify({ Statement }) },
  ]);
  const get = await signIn({ Condition: { StringEquals: { 'aws:ResourceTag/team': 'ours' } } });
  const { schedules } = await get('schedules');
  await pool.query(`select trunkline.set_queue_attributes('busy-99', '{"Policy": ""}')`);
  expect(namesOf(schedules)).toEqual(['busy-449', 'busy-99']);
});

it('finds a blocked group among more than a thousand that match a search', async () => {
  await pool.query(`
    select trunkline.send_message('team.fifo', 'a', message_group_id => 'g9999', message_deduplication_id => '0');
    select trunkline.receive_message('team.fifo', 1, 600);
    select trunkline.send_message('team.fifo', 'a', message_group_id => 'g' || n, message_deduplication_id => n::text)
    from generate_series(1000, 2010) as n`);
  onTestFinished(async () => {
    await pool.query(`select trunkline.purge_queue('team.fifo')`);
  });
  const call = await openConsole(database);
  const find = async (query: string) =>
    (await call(`queues/team.fifo/groups?limit=2&${query}`)).body.groups.map(
      ({ messageGroupId }: { messageGroupId: string }) => messageGroupId,
    );
  expect(await find('search=g&blocked=true')).toEqual(['g9999']);
  expect(await find('search=g9')).toEqual(['g9999']);
  expect(await find('search=g')).toEqual(['g9999', expect.stringMatching(/^g1/)]);
  expect(await find('search=g1&blocked=true')).toEqual([]);
});

it.runIf(hasBrowser && isNightly)('filters and pages in the browser', async () => {
  const page = await browser.open(await consoleUrl(database));
  const press = (name: string) => page.getByRole('button', { name, exact: true }).click();
  const see = (name: string) => page.getByRole('link', { name }).first().waitFor();
  await page.getByText('1–1,000 of 1,103').waitFor();
  await press('Next');
  await see('busy-1001');
  // This page has the same parts as the first, and a tenth of the rows to check.
  await expectNoBarriers(page);
  await press('With failed messages');
  await see('team-orders');
  expect(page.url()).not.toContain('page=');
  await press('Retrying');
  await page.getByText('No queue matches').waitFor();

  await page.getByRole('link', { name: 'Topics' }).click();
  await page.getByText('1–200').waitFor();
  await press('Next');
  await page.getByRole('link', { name: 'team-logs' }).click();
  await page.getByText('201–252').waitFor();

  await page.getByRole('link', { name: 'Schedules' }).click();
  await page.getByText('1–200').waitFor();
  await press('Next');
  await page.getByText('201–400').waitFor();
  await press('Next');
  await see('team-orders');
});
