import { request } from 'node:http';
import { expect, it, onTestFinished } from 'vitest';
import { readConfig } from '../../src/config/config.ts';
import { resolveConfig } from '../../src/postgres/stores/resolve-config.ts';
import { isOpenToAll } from '../../src/server/banner.ts';
import { localConsolePort, openLocalConsole } from '../../src/server/local-console.ts';
import { useDatabase } from '../support/database.ts';

const database = useDatabase();

async function open(
  environment: Record<string, string> = {},
  port = 0,
  checkHealth = async () => {},
): Promise<{ notice: string; origin: string }> {
  const config = readConfig({ LOG_LEVEL: 'silent', ...environment });
  const server = { databaseUrl: database.url, url: 'http://127.0.0.1:9324', checkHealth };
  const { notice, close } = await openLocalConsole(config, port, server);
  onTestFinished(close);
  return { notice, origin: /http:\/\/[^/]+/.exec(notice)?.[0] ?? '' };
}

/** `fetch` cannot set the Host header. */
function statusOf(url: string, headers: Record<string, string> = {}): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    request(url, { headers }, (response) => resolve(response.resume().statusCode))
      .on('error', reject)
      .end();
  });
}

it.each([
  [{}, 9325],
  [{ PORT: '0' }, 0],
  [{ TRUNKLINE_CONSOLE: 'read-only' }, 9325],
  [{ TRUNKLINE_CONSOLE: 'off' }, undefined],
  [{ TRUNKLINE_ADMIN_PORT: '9000' }, undefined],
  [{ DATABASE_URL: 'postgresql://127.0.0.1/app' }, undefined],
])('chooses the port for the settings %j', (environment, port) => {
  expect(localConsolePort(readConfig(environment))).toBe(port);
});

it('serves no metrics, and the console only on loopback and under a loopback name', async () => {
  const { origin } = await open({
    TRUNKLINE_ADMIN_HOST: '0.0.0.0',
    TRUNKLINE_TRUSTED_PROXIES: '127.0.0.1',
  });
  const queues = `${origin}/console/api/queues`;
  expect(origin).toMatch(/^http:\/\/127\.0\.0\.1:/);
  expect(await statusOf(queues)).toBe(200);
  expect(await statusOf(queues, { host: 'localhost:9325' })).toBe(200);
  expect(await statusOf(`${origin}/metrics`)).toBe(404);
  for (const host of ['rebound.example', 'neighbor']) {
    expect(await statusOf(queues, { host, 'x-forwarded-host': 'localhost' })).toBe(403);
  }
});

it.each(['GET', 'HEAD'])('reports health to %s', async (method) => {
  const statuses = ({ origin }: { origin: string }) =>
    Promise.all(
      ['/health', '/health/ready', '/health/live'].map(
        async (path) => (await fetch(origin + path, { method })).status,
      ),
    );
  expect(await statuses(await open())).toEqual([200, 200, 200]);
  const failing = await open({}, 0, () => Promise.reject(new Error('The database is down.')));
  expect(await statuses(failing)).toEqual([503, 503, 200]);
});

it('reports a taken port as a notice', async () => {
  const { port } = new URL((await open()).origin);
  expect((await open({}, Number(port))).notice).toContain(`port ${port} is in use`);
});

it('requires a key in the console and the banner once one exists', async () => {
  const config = await resolveConfig(readConfig({}), database.url);
  expect(await isOpenToAll(config, database.url)).toBe(true);
  await database.pool.query(
    `select trunkline._create_access_key('AKIAAAAAAAAAAAAAAAAA', '000000000000', 'app', '', $1)`,
    [JSON.stringify({ Statement: [{ Effect: 'Allow', Action: 'sqs:*', Resource: '*' }] })],
  );
  expect(await isOpenToAll(config, database.url)).toBe(false);
  expect(await statusOf(`${(await open()).origin}/console/api/queues`)).toBe(401);
});
