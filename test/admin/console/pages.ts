import axe from 'axe-core';
import type { Pool } from 'pg';
import type { Page } from 'playwright-core';
import { expect, onTestFinished } from 'vitest';
import type { Config } from '../../../src/config/config.ts';
import type { TestDatabase } from '../../support/database.ts';
import { call } from '../../support/sql-api-calls.ts';
import { startAdminPort } from './console-port.ts';

/** Opens the console, and returns its address. */
export async function consoleUrl(
  database: TestDatabase,
  settings: Partial<Config> = {},
): Promise<string> {
  const port = await startAdminPort(database, settings);
  onTestFinished(() => port.close());
  return `${port.url}/console/`;
}

export async function createQueue(
  pool: Pool,
  name: string,
  attributes: Record<string, unknown> = {},
): Promise<void> {
  await call(pool, 'create_queue', { queue_name: name, attributes: JSON.stringify(attributes) });
}

/** What keeps people with a screen reader or without a mouse from using the page. */
async function findBarriers(page: Page): Promise<string[]> {
  // The content security policy would refuse a script element.
  await page.evaluate(axe.source);
  const { violations } = await page.evaluate<axe.AxeResults>(
    "axe.run({ resultTypes: ['violations'] })",
  );
  return violations
    .filter(({ impact }) => impact === 'serious' || impact === 'critical')
    .map(({ help, nodes }) => `${help}: ${nodes.map(({ html }) => html).join(' ')}`);
}

export async function expectNoBarriers(page: Page): Promise<void> {
  expect(await findBarriers(page)).toEqual([]);
}
