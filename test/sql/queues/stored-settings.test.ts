import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { expect, it } from 'vitest';
import { readConfig } from '../../../src/config/config.ts';
import { readStoredSettings } from '../../../src/postgres/stores/stored-settings.ts';
import { useDatabase } from '../../support/database.ts';
import { createQueue, receive, send } from '../../support/sql-api-calls.ts';

const { pool } = useDatabase();

const page = readFileSync(
  resolve(import.meta.dirname, '../../../docs/reference/configuration.md'),
  'utf8',
);
const section = page.split('\n## Stored settings\n')[1]?.split('\n## ')[0] ?? '';
const documented = [...section.matchAll(/^\| `(TRUNKLINE_\w+)` \| `(\w+)` \|/gm)];

const update = (assignment: string, ...values: unknown[]) =>
  pool.query(`update trunkline.settings set ${assignment}`, values);

it('accepts the same highest value in a column as in its variable', async () => {
  const highest = [60, 1e9, 1e9, 31_536_000, 31_536_000, 8_388_608, 315_360_000];
  const numbers = documented.slice(2);
  expect(numbers).toHaveLength(highest.length);
  for (const [index, [, variable = '', column]] of numbers.entries()) {
    const value = highest[index] ?? 0;
    readConfig({ [variable]: String(value) });
    await update(`${column} = $1`, value);
    for (const wrong of [value + 1, -1]) {
      expect(() => readConfig({ [variable]: String(wrong) })).toThrow(variable);
      await expect(update(`${column} = $1`, wrong)).rejects.toMatchObject({ code: '23514' });
    }
    await update(`${column} = default`);
  }
});

it.each(["account_id = '123'", "region = 'eu:west'"])('refuses %s', async (assignment) => {
  await expect(update(assignment)).rejects.toMatchObject({ code: '23514' });
});

it('runs the example of the reference', async () => {
  await pool.query(/^```sql\n(.*?)^```$/ms.exec(section)?.[1] ?? '');
  await send(pool, await createQueue(pool), 'a', { delay_seconds: 86_400 });
  expect(await readStoredSettings(pool)).toMatchObject({
    region: 'eu-west-1',
    isRegionExplicit: true,
  });
});

it('lets each test start with empty queues, and reuse a deduplication ID', async () => {
  await update('purge_cooldown_seconds = 0');
  const queue = await createQueue(pool, { FifoQueue: true });
  for (const body of ['first', 'second', 'third']) {
    await pool.query('select trunkline.purge_queue(name) from trunkline.list_queues() as name');
    await send(pool, queue, body, { message_group_id: 'g', message_deduplication_id: 'd' });
    expect(await receive(pool, queue)).toMatchObject([{ body }]);
  }
});
