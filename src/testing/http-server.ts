import type { Server } from '../server/server.ts';

/** The server is loaded on demand, and takes no settings from the environment. */
export async function startHttpServer(url: string): Promise<Server> {
  const { readConfig } = await import('../config/config.ts');
  const { startServer } = await import('../server/server.ts');
  return await startServer(readConfig({ PORT: '0', LOG_LEVEL: 'error' }), url);
}
