import { describe, expect, it } from 'vitest';
import { encryptionKey, policyOf, rootKey, TestKeys } from '../../access/access-keys.ts';
import { PausableQueue } from '../../sql/lanes/pausable-queue.ts';
import { hasBrowser, useBrowser } from '../../support/browser.ts';
import { useDatabase } from '../../support/database.ts';
import { openConsole } from './console-port.ts';
import { consoleUrl, expectNoBarriers } from './pages.ts';

const database = useDatabase();
const browser = useBrowser();

describe.skipIf(!hasBrowser)('The console in a browser', () => {
  it.each(['standard', 'fifo'] as const)(
    'pauses and resumes the groups of a %s queue',
    async (type) => {
      const queue = await PausableQueue.of(database.pool, type);
      await queue.send('held', { group: 'acme' });
      await queue.send('free', { group: 'globex' });
      await queue.pause('empty');
      const page = await browser.open(`${await consoleUrl(database)}queues/${queue.name}/groups`);
      await page.getByRole('button', { name: 'Pause: acme' }).click();
      await page.getByLabel('Duration').selectOption('1 hour');
      await page.getByRole('button', { name: 'Pause group' }).click();
      await page.getByRole('row', { name: /acme.*paused by console until/ }).waitFor();
      await expectNoBarriers(page);
      expect(await queue.bodies()).toEqual(['free']);

      for (const group of ['empty', 'acme']) {
        await page.getByRole('button', { name: `Resume: ${group}` }).click();
        await page.getByRole('button', { name: 'Resume group' }).click();
        await page.getByText(`Resumed ${group}.`).waitFor();
      }
      expect(await queue.bodies()).toEqual(['held']);
    },
  );
});

it('explains bad input', async () => {
  const { name } = await PausableQueue.of(database.pool, 'standard');
  const call = await openConsole(database);
  for (const [body, cause] of [
    [{}, 'messageGroupId'],
    [{ messageGroupId: 'a\0' }, 'messageGroupId'],
    [{ messageGroupId: 'a', seconds: 1e12 }, 'seconds'],
    [{ messageGroupId: 'a', seconds: 'soon' }, 'seconds'],
  ] as const) {
    expect(await call(`queues/${name}/pause-group`, { body })).toMatchObject({
      status: 400,
      body: { message: expect.stringContaining(cause) },
    });
  }
});

it('lets no viewer pause a group, and names groups only to those who may receive', async () => {
  const queue = await PausableQueue.of(database.pool, 'standard');
  await queue.pause('acme');
  const access = { rootKey, encryptionKeys: [encryptionKey] as const, isOpenWithoutKeys: false };
  const call = await openConsole(database, { access });
  const keys = new TestKeys(database);
  const tryWith = async (...actions: string[]): Promise<unknown[]> => {
    const key = await keys.issue(policyOf({ Action: ['sqs:Get*', ...actions], Resource: '*' }));
    const session = await call('session', { body: key });
    const headers = { cookie: session.headers.get('set-cookie')?.split(';')[0] ?? '' };
    const path = `queues/${queue.name}`;
    return [
      JSON.stringify((await call(`${path}/events`, { headers })).body).includes('acme'),
      (await call(`${path}/paused-groups`, { headers })).status,
      (await call(`${path}/pause-group`, { headers, body: { messageGroupId: 'b' } })).status,
      (await call(`${path}/resume-group`, { headers, body: { messageGroupId: 'b' } })).status,
    ];
  };
  expect(await tryWith()).toEqual([false, 403, 403, 403]);
  expect(await tryWith('sqs:ReceiveMessage')).toEqual([true, 200, 403, 403]);
  expect(await tryWith('sqs:ReceiveMessage', 'sqs:ChangeMessageVisibility')).toEqual([
    true,
    200,
    200,
    200,
  ]);
});
