import { afterAll, beforeAll } from 'vitest';
import { type Config, readConfig } from '../../src/config/config.ts';
import { type Server, startServer } from '../../src/server/server.ts';
import { testKey } from './clients.ts';
import type { TestDatabase } from './database.ts';
import { otherDatabases } from './other-databases.ts';

/** A server in this process, on a free port. The url is known once tests run. */
export interface TestServer {
  url: string;
  close(): Promise<void>;
}

/** For a server that refuses what its clients have not signed. */
export const requiresSignatures: Partial<Config> = {
  access: { rootKey: testKey, encryptionKeys: undefined, isOpenWithoutKeys: false },
};

export async function openServer(
  databaseUrl: string,
  settings: Partial<Config> = {},
): Promise<Server> {
  const others = otherDatabases(databaseUrl).map((url, index) => `other-${index + 2}=${url}`);
  const config = readConfig({
    PORT: '0',
    LOG_LEVEL: 'error',
    ...(others.length > 0 && { TRUNKLINE_DATABASES: [`main=${databaseUrl}`, ...others].join(' ') }),
  });
  return await startServer({ ...config, ...settings }, databaseUrl);
}

/** Opens a server before the tests of a file and closes it after them. */
export function useServer(database: TestDatabase, settings: Partial<Config> = {}): TestServer {
  let server: Server | undefined;
  const handle: TestServer = {
    url: '',
    close: async () => {
      await server?.close();
      server = undefined;
    },
  };
  beforeAll(async () => {
    server = await openServer(database.url, settings);
    handle.url = server.url;
  });
  afterAll(() => handle.close());
  return handle;
}
