import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { transform } from 'esbuild';
import { CamelCasePlugin, Kysely, PostgresDialect, sql } from 'kysely';
import { beforeAll, expect, it } from 'vitest';
import { Trunkline } from '../../src/client/index.ts';
import { useDatabase } from '../support/database.ts';

/** Each example runs as the body of a function. */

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

beforeAll(async () => {
  const [setup = ''] = await readBlocks('transactions', 'sql');
  await pool.query(setup);
});

it('stores an order with its message, as the guide to transactions shows', async () => {
  const [example] = await readBlocks('transactions', 'ts');
  await new AsyncFunction('trunkline', example)(new Trunkline(pool));
  const { rows } = await pool.query(
    `select customer from public.orders
    join trunkline.queue_messages on body_json ->> 'order' = orders.id::text`,
  );
  expect(rows).toEqual([{ customer: 'Ada' }]);
});

it('sends in the returning clause of a Kysely insert', async () => {
  const blocks = await readBlocks('orms', 'ts');
  const example = blocks.find((block) => block.includes('insertInto')) ?? '';
  const { code } = await transform(example.replace(/^import .*/, ''), { loader: 'ts' });
  const db = new Kysely({ dialect: new PostgresDialect({ pool }) });
  const order = await new AsyncFunction('db', 'sql', `${code} return order;`)(db, sql);
  const { rows } = await pool.query(
    'select body_json from trunkline.queue_messages where message_id = $1',
    [order.messageId],
  );
  expect(rows).toEqual([{ body_json: { order: Number(order.id) } }]);
});

it("types a view's columns correctly under Kysely's CamelCasePlugin", async () => {
  const blocks = await readBlocks('reporting', 'ts');
  const example = blocks.find((block) => block.includes('withTables')) ?? '';
  const { code } = await transform(example, { loader: 'ts' });
  await pool.query(`select trunkline.create_queue('typed'), trunkline.send('typed', 'a')`);
  const plugins = [new CamelCasePlugin()];
  const db = new Kysely({ dialect: new PostgresDialect({ pool }), plugins });
  expect(await new AsyncFunction('db', `${code} return backlog;`)(db)).toContainEqual({
    queue_name: 'typed',
    visible: '1',
    oldest_visible_age: expect.anything(),
  });
});
