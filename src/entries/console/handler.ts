import type { IncomingMessage } from 'node:http';
import { inspect } from 'node:util';
import fastify, { type FastifyInstance, type InjectOptions } from 'fastify';
import { inject } from 'light-my-request';
import { type Access, FullAccess } from '../../access/access.ts';
import { setPublicOrigin } from '../../admin/console/access/cross-site.ts';
import { Console } from '../../admin/console/console.ts';
import { QuietLogController } from '../../api/http/log-controller.ts';
import { describeError } from '../../api/http/request-errors.ts';
import type { GivenConfig } from '../../config/config.ts';
import { guardStandardError } from '../../core/standard-error.ts';
import { type MountedRequest, type MountedResponse, serve } from '../frameworks.ts';
import { checkDatabase } from './check-database.ts';
import { internalFailure, refuse, signedOut } from './refusals.ts';
import type { ConsoleHandler, ConsoleOptions, ConsoleUser } from './types.ts';

/** The application's credentials stay out. So does `accept-encoding`, because Next.js garbles a compressed response. */
const passedHeaders = ['content-type', 'host', 'if-none-match', 'origin', 'sec-fetch-site'];

/** Runs the console's routes in a Fastify application without a port, and injects each authorized request into it. */
export function createHandler<Given>(
  config: GivenConfig,
  { databaseUrl, path, origin, authorize }: ConsoleOptions<Given>,
): ConsoleHandler<Given> {
  const prefix = path.replace(/\/$/, '');
  const users = new WeakMap<IncomingMessage, ConsoleUser>();
  let checked: Promise<string> | undefined;
  const findAccount = (): Promise<string> => {
    // A check that has failed is repeated, since the application may be about to migrate.
    checked ??= checkDatabase(databaseUrl).catch((error: unknown) => {
      checked = undefined;
      throw error;
    });
    return checked;
  };
  const pages = new Console(config, {
    prefix,
    async accessOf({ raw }): Promise<Access> {
      const applicationUser = requireUser(users.get(raw));
      return Object.assign(new FullAccess(await findAccount()), { applicationUser });
    },
  });
  const app = fastify({
    logger: {
      level: 'warn',
      stream: { write: (line) => guardStandardError().write(line) },
      serializers: { err: describeError },
    },
    logController: new QuietLogController(),
  });
  if (prefix !== '') {
    const message = `The option path of createConsole says that the console is at ${prefix}/. Behind a proxy that strips a prefix, leave that prefix out of the option.`;
    app.setNotFoundHandler((_, reply) => reply.status(404).send({ code: 'NotFound', message }));
  }
  setPublicOrigin(app, origin);
  pages.addTo(app);
  void pages.connect({ databaseUrl, url: 'http://localhost' });
  // Only `trunkline console` has several databases. The main one may be down by the first request.
  if (config.databases !== undefined) {
    findAccount().catch(() => {});
  }

  async function respond(given: Given, request: MountedRequest): Promise<MountedResponse> {
    try {
      const verdict = await authorize(given, request.response);
      if (!verdict) {
        return refuse(request, prefix, signedOut);
      }
      const user = requireUser(verdict);
      return await forward(app, request, (injected) => users.set(injected, user));
    } catch (error) {
      // A rejection would end an application that has no error handler.
      if (!request.signal.aborted) {
        const err = error instanceof Error ? error : new Error(inspect(error));
        app.log.error({ err }, 'The console could not answer a request.');
      }
      return refuse(request, prefix, internalFailure);
    }
  }

  const handler = (given: Given, response?: unknown): Promise<Response | undefined> =>
    serve(given, response, (request) => respond(given, request));
  return Object.assign(handler, {
    async close(): Promise<void> {
      await checked?.catch(() => {});
      await pages.disconnect();
    },
  });
}

function requireUser(user: Partial<ConsoleUser> | undefined): ConsoleUser {
  const { name, mayChange } = user ?? {};
  if (typeof name !== 'string' || name === '' || typeof mayChange !== 'boolean') {
    throw new TypeError('authorize must return { name: string, mayChange: boolean } or nothing.');
  }
  return { name, mayChange };
}

async function forward(
  app: FastifyInstance,
  { method, url, header, body, signal }: MountedRequest,
  onInjected: (request: IncomingMessage) => void,
): Promise<MountedResponse> {
  await app.ready();
  const payload = method === 'GET' || method === 'HEAD' ? undefined : await body();
  signal.throwIfAborted();
  const given = passedHeaders.map((name) => [name, header(name)]);
  const response = await inject(
    (request, rawResponse) => {
      onInjected(request);
      // Searches and long polls end when their socket closes.
      signal.addEventListener('abort', () =>
        Object.assign(request.socket, { destroyed: true }).emit('close'),
      );
      app.routing(request, rawResponse);
    },
    {
      method: method as NonNullable<InjectOptions['method']>,
      url,
      headers: Object.fromEntries(given.filter(([, value]) => value !== undefined)),
      ...(payload && { payload }),
      payloadAsStream: true,
      validate: false,
    },
  );
  const { connection: _, 'transfer-encoding': __, ...headers } = response.headers;
  return {
    status: response.statusCode,
    headers: headers as MountedResponse['headers'],
    // Otherwise the file or the download behind an abandoned response would stay open.
    body: response.stream().once('close', () => response.raw.res.destroy()),
  };
}
