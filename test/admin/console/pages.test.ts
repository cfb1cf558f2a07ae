import { readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { gzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { hasBrowser, useBrowser } from '../../support/browser.ts';
import { useDatabase } from '../../support/database.ts';
import { receiveOne, send } from '../../support/sql-api-calls.ts';
import { consoleUrl, createQueue } from './pages.ts';

const root = resolve(import.meta.dirname, '../../..');
const database = useDatabase();
const { pool } = database;
const browser = useBrowser();

it('The pages of the console have at most 150 kB, compressed', () => {
  const directory = join(root, 'dist/pages');
  const sizes = readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((file) => file.isFile() && !file.name.endsWith('.gz'))
    .map((file) => gzipSync(readFileSync(join(file.parentPath, file.name))).length);
  expect(sizes.length).toBeGreaterThan(3);
  expect(sizes.reduce((sum, size) => sum + size, 0)).toBeLessThan(150_000);
});

describe.skipIf(!hasBrowser)('The console in a browser', () => {
  it('pauses a queue, cancels and redrives the matches of a search, and resumes', async () => {
    await createQueue(pool, 'incident');
    await createQueue(pool, 'recovered');
    for (const body of ['order bad 1', 'order bad 2', 'order good', 'other']) {
      await send(pool, 'incident', body);
    }
    const url = `${await consoleUrl(database)}queues/incident/messages`;
    const page = await browser.open(`${url}?text=bad`);
    const press = (name: string) => page.getByRole('button', { name, exact: true }).click();
    await press('Pause');
    await press('Pause queue');
    await page.getByText(/Paused by console since .*Retention keeps running/).waitFor();
    await press('Cancel all matches');
    await press('Cancel 2 messages');
    await page.getByText('2 messages canceled.').waitFor();
    await page.goto(`${url}?text=order`);
    await press('Redrive all matches');
    await page.getByText('To be skipped: 1 without a source queue.').waitFor();
    await page.getByLabel('To the queue').fill('recovered');
    await press('Redrive 1 message');
    await page.getByText('1 message redriven.').waitFor();
    await press('Resume');
    await press('Resume queue');
    await page.getByText('Resumed incident.').waitFor();
    expect((await receiveOne(pool, 'recovered')).body).toBe('order good');
    expect((await receiveOne(pool, 'incident')).body).toBe('other');
  });
});
