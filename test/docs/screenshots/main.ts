import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { chromium, type Page } from 'playwright-core';
import { startTestDatabase } from '../../../src/testing/index.ts';
import { addSampleData, declarations } from './sample-data.ts';

/** Replaces the console's screenshots in docs/images. Run it with `npm run generate:screenshots`. */

const repository = resolve(import.meta.dirname, '../../..');

const db = await startTestDatabase({ declarations });
try {
  await addSampleData(db);
  const server = spawn(process.execPath, [resolve(repository, 'dist/main.js')], {
    env: { DATABASE_URL: db.url, PORT: '0', TRUNKLINE_ADMIN_PORT: '0', LOG_LEVEL: 'error' },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const hasEnded = once(server, 'exit');
  try {
    await takeScreenshots(await readConsoleUrl(server.stdout));
  } finally {
    server.kill();
    await hasEnded;
  }
} finally {
  await db.stop();
}

async function readConsoleUrl(output: Readable): Promise<string> {
  for await (const line of createInterface(output)) {
    const url = /^The console is at (\S+)\.$/.exec(line)?.[1];
    if (url !== undefined) {
      return url;
    }
  }
  throw new Error('The server exited before it served the console.');
}

async function takeScreenshots(url: string): Promise<void> {
  const browser = await chromium.launch({
    executablePath: process.env.CHROMIUM ?? '/usr/bin/chromium',
  });
  try {
    const page = await browser.newPage({ locale: 'en-US', timezoneId: 'UTC' });

    await page.goto(url);
    await page.getByRole('row', { name: 'webhooks' }).waitFor();
    await page.getByRole('heading', { name: 'Most common failures' }).waitFor();
    await save(page, 'console-queues', 1110);

    await page.goto(`${url}queues/emails?hours=1`);
    await page.getByRole('img', { name: 'Outcomes' }).waitFor();
    await save(page, 'console-outcomes', 1225);

    await page.goto(`${url}queues/payments.fifo/groups`);
    await page.getByRole('link', { name: 'customer-71' }).waitFor();
    await save(page, 'console-groups', 640);

    await page.goto(`${url}queues/payments.fifo`);
    await page.getByRole('link', { name: 'Show the message' }).click();
    await page.getByRole('article', { name: 'Message' }).getByText('"currency": null').waitFor();
    await save(page, 'console-message', 740);

    await page.goto(`${url}workers`);
    await page.getByRole('heading', { name: 'Running jobs' }).waitFor();
    await save(page, 'console-workers', 680);

    await page.goto(`${url}tenants`);
    await page.getByLabel('Tenant', { exact: true }).fill('acme');
    await page.getByRole('rowheader', { name: 'initech' }).waitFor();
    await page.getByRole('button', { name: 'Resume globex' }).waitFor();
    await save(page, 'console-tenants', 1000);
  } finally {
    await browser.close();
  }
}

async function save(page: Page, name: string, height: number): Promise<void> {
  const width = 1280;
  await page.setViewportSize({ width, height });
  await page.waitForLoadState('networkidle');
  await page.evaluate('document.fonts.ready');
  // Playwright's own screenshots are PNG or JPEG, and WebP keeps the package smaller.
  const session = await page.context().newCDPSession(page);
  const { data } = await session.send('Page.captureScreenshot', {
    format: 'webp',
    quality: 85,
    clip: { x: 0, y: 0, width, height, scale: 1.5 },
  });
  await writeFile(resolve(repository, `docs/images/${name}.webp`), data, 'base64');
}
