import { expect, it } from 'vitest';
import { startServerProcess, useCompiledServer } from '../support/compiled-server.ts';
import { useDatabase } from '../support/database.ts';
import { useDatabaseProxy } from '../support/database-proxy.ts';

const proxy = useDatabaseProxy(useDatabase());
const compiled = useCompiledServer();

const patience = { timeout: 40_000 };

it('notices on an idle server that the database hangs', async () => {
  const server = await startServerProcess(compiled, { DATABASE_URL: proxy.url });
  proxy.forNewConnections = 'swallows';
  proxy.swallowPresent();
  await expect.poll(server.output, patience).toContain('cannot be reached');
  proxy.forNewConnections = 'forwards';
  proxy.refuse(true);
  proxy.refuse(false);
  await expect.poll(server.output, patience).toContain('reachable again');
  expect(server.output().match(/^\{.*/gm)).toEqual([
    expect.stringMatching(/"level":50.*cannot be reached: timeout expired.*get 503/),
    expect.stringMatching(/"level":40.*reachable again after \d+ s\. 0 requests got 503/),
  ]);
});
