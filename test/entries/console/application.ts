import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { onTestFinished } from 'vitest';
import {
  type ConsoleOptions,
  type ConsoleUser,
  createConsole,
} from '../../../src/entries/console/index.ts';

export const path = '/admin/jobs';

export const admin: ConsoleUser = { name: 'Zoë Admin', mayChange: true };
export const reader: ConsoleUser = { name: 'Rita Reader', mayChange: false };

export interface Application {
  server: Server;
  /** The console's address, without a trailing slash. */
  url: string;
  /** Calls the console's API, with POST if there is a body. */
  call(route: string, body?: object, options?: RequestInit): Promise<Response>;
}

/** Mounts the console for one test, in a server without any error handling. */
export async function startApplication(
  databaseUrl: string,
  authorize: ConsoleOptions<IncomingMessage>['authorize'] = () => admin,
  options: Partial<ConsoleOptions<IncomingMessage>> = {},
): Promise<Application> {
  const handler = createConsole({ databaseUrl, path, authorize, ...options });
  const server = createServer(handler);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(async () => {
    server.close().closeAllConnections();
    await handler.close();
  });
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}${options.path ?? path}`;
  const call: Application['call'] = (route, body, request) =>
    fetch(`${url}/api/${route}`, {
      ...(body && { method: 'POST', body: JSON.stringify(body) }),
      ...request,
      headers: { ...(body && { 'content-type': 'application/json' }), ...request?.headers },
    });
  return { server, url, call };
}
