import { expect, it } from 'vitest';
import type { ConsoleUser } from '../../src/mount/console.ts';
import { hasBrowser, useBrowser } from '../support/browser.ts';
import { useDatabase } from '../support/database.ts';
import { admin, path, reader, startApplication } from './application.ts';

const database = useDatabase();
const browser = useBrowser();

it.runIf(hasBrowser)('works in a browser under its path, until the login ends', async () => {
  await database.pool.query(`select trunkline.create_queue('mail')`);
  let user: ConsoleUser | undefined = admin;
  const { server, url } = await startApplication(database.url, () => user);
  const requests: string[] = [];
  server.on('request', (request, response) =>
    response.on('finish', () => requests.push(`${response.statusCode} ${request.url}`)),
  );
  const page = await browser.open(url);
  const button = (name: string) => page.getByRole('button', { name, exact: true });
  await page.getByRole('link', { name: 'mail', exact: true }).click();
  await button('Pause').click();
  await button('Pause queue').click();
  await page.getByText(`Paused by ${admin.name}`).waitFor();
  expect(page.url()).toBe(`${url}/queues/mail`);
  expect(await button('Sign out').count()).toBe(0);

  user = reader;
  await page.reload();
  await page.getByText(`Paused by ${admin.name}`).waitFor();
  expect(await button('Resume').count()).toBe(0);
  expect(requests).toContainEqual(expect.stringMatching(/\.woff2$/));
  expect(requests.filter((line) => !line.match(`^(200|304) ${path}`))).toEqual([]);

  user = undefined;
  await page.getByRole('link', { name: 'Topics' }).click();
  await page.getByText('Sign in as a user who may see the console').first().waitFor();
  // A refused session must not make the page ask for it again at once. These requests would let it do so many times.
  for (let round = 1; round <= 20; round += 1) {
    await page.evaluate(`fetch('${path}/icon.svg')`);
  }
  expect(requests.filter((line) => line === `401 ${path}/api/session`).length).toBeLessThan(10);
});
