import type { Route } from 'playwright-core';
import { describe, expect, it } from 'vitest';
import { encryptionKey, policyOf, rootKey, TestKeys } from '../../access/access-keys.ts';
import { hasBrowser, useBrowser } from '../../support/browser.ts';
import { useDatabase } from '../../support/database.ts';
import { consoleUrl, createQueue } from '../console/pages.ts';

const database = useDatabase();
const { pool } = database;
const browser = useBrowser();

const own = { Effect: 'Allow', Principal: { AWS: '111122223333' }, Action: 'sqs:SendMessage' };
const ownPolicy = JSON.stringify({ Statement: own }, null, 2);

/** Fills in the form for a queue without a policy and a dead-letter queue that has one. */
async function openForm(name: string, key = rootKey) {
  await createQueue(pool, name);
  await createQueue(pool, `${name}-dead`, { Policy: ownPolicy });
  await pool.query('select trunkline.create_topic($1)', [name]);
  const access = { rootKey, encryptionKeys: [encryptionKey], isOpenWithoutKeys: false } as const;
  const page = await browser.open(`${await consoleUrl(database, { access })}topics?topic=${name}`);
  await page.getByLabel('Access key id').fill(key.accessKeyId);
  await page.getByLabel('Secret access key').fill(key.secretAccessKey);
  await page.getByRole('button', { name: 'Sign in' }).click();
  await page.getByRole('button', { name: 'Subscribe a queue' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Queue', { exact: true }).fill(name);
  await dialog.getByLabel('Dead-letter queue').fill(`${name}-dead`);
  return {
    dialog,
    onSubscribe: (handle: (route: Route) => Promise<void>) =>
      page.route('**/actions/Subscribe', handle),
    async submit() {
      await dialog.getByRole('button', { name: 'Subscribe' }).click();
      const error = await dialog.getByRole('alert').textContent();
      const { rows } = await pool.query(
        'select policy from trunkline.queues where starts_with(name, $1) order by name',
        [name],
      );
      return { error, policies: rows.map(({ policy }) => policy) };
    },
  };
}

const restoredAfter = (error: string) => ({
  error: expect.stringContaining(error),
  policies: [null, ownPolicy],
});

describe.runIf(hasBrowser)('A failed Subscribe', () => {
  it('restores both policies after an invalid filter', async () => {
    const form = await openForm('invalid');
    await form.dialog.getByLabel('Filter policy').fill('{"total": 5}');
    expect(await form.submit()).toEqual(restoredAfter('FilterPolicy'));
  });

  it('names the queue that does not exist', async () => {
    const form = await openForm('typo');
    await form.dialog.getByLabel('Dead-letter queue').fill('typo-daed');
    expect(await form.submit()).toEqual(restoredAfter('The queue typo-daed does not exist.'));
  });

  it('restores the first policy if the key may not change the second', async () => {
    const denial = { Action: 'sqs:SetQueueAttributes', Resource: 'arn:aws:sqs:*:*:denied-dead' };
    const key = await new TestKeys(database).issue(
      policyOf({ Action: '*' }, { Effect: 'Deny', ...denial }),
    );
    const form = await openForm('denied', key);
    expect(await form.submit()).toEqual(restoredAfter('explicit deny'));
  });

  it('keeps a statement that was added in the meantime', async () => {
    const form = await openForm('raced');
    await form.dialog.getByLabel('Filter policy').fill('{');
    await form.onSubscribe(async (route) => {
      await pool.query(
        `select trunkline.set_queue_attributes(
          name, jsonb_build_object('Policy', rtrim(policy, ']}') || '}}},' || $1 || ']}')
        )
        from trunkline.queues where name = 'raced'`,
        [JSON.stringify(own)],
      );
      await route.continue();
    });
    const { policies } = await form.submit();
    expect(JSON.parse(policies[0]).Statement).toEqual([own]);
  });

  it('restores the policies if the request was lost', async () => {
    const form = await openForm('unsent');
    await form.onSubscribe((route) => route.abort());
    expect(await form.submit()).toEqual(restoredAfter('not responding'));
  });

  it('keeps the statements, and says so, if only the response was lost', async () => {
    const form = await openForm('unanswered');
    await form.onSubscribe(async (route) => {
      await route.fetch();
      await route.abort();
    });
    const allowing = expect.stringContaining('sns.amazonaws.com');
    expect(await form.submit()).toEqual({
      error: expect.stringContaining('The policy of unanswered may now allow this topic.'),
      policies: [allowing, allowing],
    });
  });
});
