import Type from 'typebox';
import type { Access } from '../../../access/access.ts';
import { version } from '../../../config/package.ts';
import { type ConsoleApp, type ConsoleRouteOptions, isAllowed } from '../console-app.ts';
import { healthResource } from '../operator-routes.ts';
import { type Session, session, signIn } from '../shapes.ts';
import { allowedSomewhere } from './allowed-actions.ts';
import { readOnlyReason } from './read-only.ts';
import type { SignIn } from './sign-in.ts';

/**
 * Adds the calls to sign in and out. They are there for strangers, too.
 *
 * @param sessions undefined where an application signs its users in
 */
export function addSessionRoutes(
  app: ConsoleApp,
  { database, visitorOf }: ConsoleRouteOptions,
  sessions: SignIn | undefined,
): void {
  const response = { 200: session };
  const describe = async (access: Access | undefined): Promise<Session> => {
    const { config, engine } = await database();
    return {
      needsSignIn: access === undefined,
      userName: userNameOf(access, config.access.rootKey?.accessKeyId),
      accountId: access?.accountId ?? config.accountId,
      region: config.region,
      isReadOnly: readOnlyReason(config, access) !== undefined,
      isMounted: sessions === undefined,
      mayViewHealth:
        access !== undefined && isAllowed(access, 'ListQueues', healthResource(config)),
      allowedActions: access === undefined ? [] : await allowedSomewhere(engine.databases, access),
      version,
    };
  };

  app.get(
    '/session',
    { config: { readsAllDatabases: true }, schema: { summary: 'Who is signed in', response } },
    async (request) => describe(visitorOf(request)),
  );

  if (sessions === undefined) {
    return;
  }
  const config = { changesNothing: true };

  app.post(
    '/session',
    { config, schema: { summary: 'Sign in with an access key', body: signIn, response } },
    async (request, reply) => {
      const { accessControl } = await database();
      // A pasted ID often ends in a space.
      const key = { ...request.body, accessKeyId: request.body.accessKeyId.trim() };
      return describe(await sessions.begin(request, reply, accessControl, key));
    },
  );

  app.delete(
    '/session',
    { config, schema: { summary: 'Sign out', response: { 204: Type.Null() } } },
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
    return access?.applicationUser?.name ?? null;
  }
  return access.accessKeyId === rootKeyId ? 'root' : access.senderId;
}
