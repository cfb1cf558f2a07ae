import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { expect, it } from 'vitest';
import { Trunkline } from '../../src/client/index.ts';
import { useDatabase } from '../support/database.ts';

/** The example has no imports or type annotations, so it runs as the body of a function. */

const { pool } = useDatabase();
const AsyncFunction = Object.getPrototypeOf(async () => {}).constructor;

async function readBlocks(guide: string, language: string): Promise<string[]> {
  const page = await readFile(
    resolve(import.meta.dirname, `../../docs/guides/${guide}.md`),
    'utf8',
  );
  return [...page.matchAll(/^```(\w+)\n(.*?)^```$/gms)]
    .filter((match) => match[1] === language)
    .map((match) => match[2] ?? '');
}

it('stores an order with its message, as the guide to transactions shows', async () => {
  const [setup = ''] = await readBlocks('transactions', 'sql');
  const [example] = await readBlocks('transactions', 'ts');
  await pool.query(setup);
  await new AsyncFunction('trunkline', example)(new Trunkline(pool));
  const { rows } = await pool.query(
    `select customer from public.orders
    join trunkline.queue_messages on body_json ->> 'order' = orders.id::text`,
  );
  expect(rows).toEqual([{ customer: 'Ada' }]);
});
