import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { expect, it } from 'vitest';
import { Trunkline } from '../../src/client/index.ts';
import { useDatabase } from '../support/database.ts';

/** The guides' examples have no imports or type annotations, so they run as the body of a function. */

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

it.for([
  { guide: 'transactions', printed: ['Shipped'], hasSqlSetup: true },
  { guide: 'visibility-timeouts', printed: ['Building the weekly report', 'retrying'] },
  { guide: 'fifo-queues', printed: ['deposit 10', 'withdraw 5'] },
  { guide: 'many-tenants', printed: ['fraud alert'] },
  { guide: 'limits', printed: [] },
  { guide: 'dead-letters', printed: ['redriven'] },
  { guide: 'topics', printed: ['{"purchase": 2, "total": 40}'] },
  { guide: 'schedules', printed: [] },
  { guide: 'archive', printed: ['{"order": 8} deleted'] },
])('runs the TypeScript examples of $guide in order', async ({ guide, printed, hasSqlSetup }) => {
  if (hasSqlSetup) {
    const [setup = ''] = await readBlocks(guide, 'sql');
    await pool.query(setup);
  }
  const examples = await readBlocks(guide, 'ts');
  expect(examples).not.toEqual([]);

  const lines: string[] = [];
  const run = new AsyncFunction('trunkline', 'console', examples.join('\n'));
  await run(new Trunkline(pool), { log: (...values: unknown[]) => lines.push(values.join(' ')) });
  expect(lines).toEqual(printed);
});
