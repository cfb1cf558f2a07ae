import { existsSync } from 'node:fs';
import { type Browser, chromium, type Page } from 'playwright-core';
import { afterAll, beforeAll, onTestFinished } from 'vitest';
import { prerequisite } from './prerequisites.ts';

/** The whole browser also renders its own toolbar for every page, which takes twice the CPU time. */
const headlessShell = '/usr/bin/chromium-headless-shell';

/** Debian's. Tests that need it are skipped where it is missing. */
const executablePath = existsSync(headlessShell) ? headlessShell : '/usr/bin/chromium';

/** Nothing in the console needs a GPU, and emulating one takes CPU time. */
const args = ['--no-sandbox', '--disable-gpu', '--disable-software-rasterizer'];

export const hasBrowser = prerequisite(executablePath, existsSync(executablePath));

/** A notice disappears after a few seconds, which a stalled test would miss. So the timer that it sets never starts. */
const keepNotices = `{
  const start = setTimeout;
  window.setTimeout = (...given) => (window.event?.type === 'trunkline:said' ? 0 : start(...given));
}`;

export interface TestBrowser {
  /**
   * Opens a page, which may write no error to its console.
   *
   * @param options.beside makes it another tab of that page's user
   */
  open(url: string, options?: { width?: number; beside?: Page }): Promise<Page>;
}

/** Starts a browser before the tests of a file and closes it after them. */
export function useBrowser(): TestBrowser {
  let browser: Browser | undefined;
  beforeAll(async () => {
    browser = hasBrowser ? await chromium.launch({ executablePath, args }) : undefined;
  });
  afterAll(() => browser?.close());

  return {
    async open(url, { width = 1280, beside } = {}) {
      if (browser === undefined) {
        throw new Error('There is no browser.');
      }
      // Each transition of a color would draw several frames.
      const settings = { viewport: { width, height: 800 }, reducedMotion: 'reduce' } as const;
      const context = beside?.context() ?? (await browser.newContext(settings));
      const page = await context.newPage();
      await page.addInitScript(keepNotices);
      // Others may be busy on the machine.
      page.setDefaultTimeout(60_000);
      const errors: string[] = [];
      page.on('pageerror', (error) => errors.push(String(error)));
      page.on('console', (message) => {
        // A violation of the content security policy is written there, too.
        if (message.type() === 'error' && !message.text().startsWith('Failed to load resource')) {
          errors.push(message.text());
        }
      });
      onTestFinished(async () => {
        await context.close();
        if (errors.length > 0) {
          throw new Error(`The page wrote errors:\n${errors.join('\n')}`);
        }
      });
      await page.goto(url);
      return page;
    },
  };
}
