import Type from 'typebox';
import type { Access } from '../../access/access.ts';
import { version } from '../../config/package.ts';
import { allowedSomewhere } from './allowed-actions.ts';
import { type ConsoleApp, type ConsoleRouteOptions, isAllowed } from './console-app.ts';
import { healthResource } from './operator-routes.ts';
import { type Session, session, signIn } from './shapes.ts';
import type { SignIn } from './sign-in.ts';

/** Adds the calls to sign in and out. They are there for strangers, too. */
export function addSessionRoutes(
  app: ConsoleApp,
  { database, visitorOf }: ConsoleRouteOptions,
  sessions: SignIn,
): void {
  const response = { 200: session };
  const describe = async (access: Access | undefined): Promise<Session> => {
    const { config, engine } = await database();
    return {
      needsSignIn: access === undefined,
      userName: userNameOf(access, config.access.rootKey?.accessKeyId),
      accountId: access?.accountId ?? config.accountId,
      region: config.region,
      isReadOnly: config.console === 'read-only',
      mayViewHealth:
        access !== undefined && isAllowed(access, 'ListQueues', healthResource(config)),
      allowedActions: access === undefined ? [] : await allowedSomewhere(engine.databases, access),
      version,
    };
  };

  app.get('/session', { schema: { summary: 'Who is signed in', response } }, async (request) =>
    describe(visitorOf(request)),
  );

  app.post(
    '/session',
    { schema: { summary: 'Sign in with an access key', body: signIn, response } },
    async (request, reply) => {
      const { accessControl } = await database();
      return describe(await sessions.begin(request, reply, accessControl, request.body));
    },
  );

  app.delete(
    '/session',
    { schema: { summary: 'Sign out', response: { 204: Type.Null() } } },
    async (request, reply) => {
      sessions.end(request, reply);
      return reply.status(204).send(null);
    },
  );
}

export function userNameOf(
  access: Access | undefined,
  rootKeyId: string | undefined,
): string | null {
  if (access?.accessKeyId === undefined) {
    return null;
  }
  return access.accessKeyId === rootKeyId ? 'root' : access.senderId;
}
