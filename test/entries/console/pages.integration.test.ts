import type { Page } from 'playwright-core';
import { describe, expect, it, onTestFinished } from 'vitest';
import { type ConsoleUser, createConsole } from '../../../src/entries/console/index.ts';
import { hasBrowser, useBrowser } from '../../support/browser.ts';
import { useDatabase } from '../../support/database.ts';
import { hasNginx, startNginx } from '../../support/nginx.ts';
import { createQueue } from '../../support/sql-api-calls.ts';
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

  // The page's next refresh finds that the login has ended. A click here would race with it.
  user = undefined;
  await page.getByText('Sign in as a user who may see the console').first().waitFor();
  await button('Reload').waitFor();
  // A refused session must not make the page ask for it again at once. These requests would let it do so many times.
  for (let round = 1; round <= 20; round += 1) {
    await page.evaluate(`fetch('${path}/icon.svg')`);
  }
  expect(requests.filter((line) => line === `401 ${path}/api/session`).length).toBeLessThan(10);

  expect((await page.reload())?.status()).toBe(401);
  await page.getByRole('heading', { name: 'You are not signed in' }).waitFor();
  user = admin;
  await page.getByRole('link', { name: 'Reload' }).click();
  await button('Resume').waitFor();
});

describe.runIf(hasBrowser && hasNginx)('Behind nginx', () => {
  async function pause(page: Page): Promise<void> {
    await page.getByRole('button', { name: 'Pause', exact: true }).click();
    await page.getByRole('button', { name: 'Pause queue', exact: true }).click();
  }

  it('works under a prefix that the proxy strips', async () => {
    const queue = await createQueue(database.pool);
    const { url } = await startApplication(database.url);
    const port = await startNginx(`location /tools/ { proxy_pass ${new URL(url).origin}/; }`);
    const root = `http://127.0.0.1:${port}/tools${path}`;
    const page = await browser.open(root);
    const failures: string[] = [];
    page.on('response', (response) => response.status() >= 400 && failures.push(response.url()));
    await page.getByRole('link', { name: queue, exact: true }).click();
    await pause(page);
    await page.getByText(`Paused by ${admin.name}`).waitFor();
    expect(page.url()).toBe(`${root}/queues/${queue}`);
    expect(await page.evaluate(`document.querySelector('link[rel=icon]').href`)).toBe(
      `${root}/icon.svg`,
    );
    for (const address of [`/queues/${queue}/`, `/queues/${queue}/messages?text=a/b`, '/']) {
      await page.goto(root + address);
      await page.getByText(queue).first().waitFor();
    }
    expect(failures).toEqual([]);
  });

  it("works where the proxy replaces the console's whole path", async () => {
    const queue = await createQueue(database.pool);
    const atRoot = await startApplication(database.url, undefined, { path: '/' });
    const atPath = await startApplication(database.url);
    // The first passes on /stripped and /stripped/ alike, as Traefik and Kubernetes ingresses do.
    const port = await startNginx(`
      location /stripped { rewrite ^/stripped/?(.*) /$1 break; proxy_pass ${new URL(atRoot.url).origin}; }
      location /renamed { proxy_pass ${atPath.url}; }`);
    for (const root of ['stripped', 'renamed'].map((name) => `http://127.0.0.1:${port}/${name}`)) {
      const page = await browser.open('about:blank');
      await page.goto(`${root}?kept=1`, { waitUntil: 'commit' });
      await page.waitForURL(`${root}/?kept=1`);
      await page.getByRole('link', { name: queue, exact: true }).click();
      await page.reload();
      await page.getByRole('button', { name: 'Pause', exact: true }).waitFor();
      expect(page.url()).toBe(`${root}/queues/${queue}`);
    }
  });

  it('needs the option origin or the Host header over plain HTTP, and says so', async () => {
    // Browsers send Sec-Fetch-Site to 127.0.0.1. They treat its IPv6 form like any other machine.
    const host = '[::ffff:7f00:1]';
    const plain = await startApplication(database.url);
    const upstream = new URL(plain.url);
    // Over plain HTTP, Chromium logs an error to say that it ignores the hidden header.
    const port = await startNginx(`
      proxy_hide_header Cross-Origin-Opener-Policy;
      location /default/ { proxy_pass ${upstream.origin}/; }
      location /host/ { proxy_pass ${upstream.origin}/; proxy_set_header Host $http_host; }`);
    const origin = `http://${host}:${port}`;
    const page = await browser.open('about:blank');
    const pauseAt = async (location: string): Promise<void> => {
      await page.goto(`${origin}/${location}${path}/queues/${await createQueue(database.pool)}`);
      await pause(page);
    };

    await pauseAt('default');
    const refusal = await page.getByRole('alert').textContent();
    expect(refusal).toContain(`the Host header is ${upstream.host}`);
    expect(refusal).toContain('the option origin');

    await pauseAt('host');
    await page.getByText(`Paused by ${admin.name}`).waitFor();

    const handler = createConsole({
      databaseUrl: database.url,
      path,
      origin,
      authorize: () => admin,
    });
    onTestFinished(() => handler.close());
    plain.server.removeAllListeners('request').on('request', handler);
    await pauseAt('default');
    await page.getByText(`Paused by ${admin.name}`).waitFor();
  });
});
