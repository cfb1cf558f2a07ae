import Fastify from 'fastify';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Console } from '../../src/admin/console/console.ts';
import { operations } from '../../src/api/operations/registry.ts';
import { snsActions as registeredInSns } from '../../src/api/sns/service.ts';
import { readConfig } from '../../src/config/config.ts';
import { startAdminPort } from '../admin/console/console-port.ts';
import type { Credentials } from '../support/clients.ts';
import { send } from '../support/protocol-requests.ts';
import {
  guardedAccess,
  otherAccount,
  type PolicyStatement,
  policyOf,
  rootKey,
  useGuardedServer,
} from './access-keys.ts';
import { createScene, deniedUser, permissionsOf } from './permission-scene.ts';
import {
  consoleRoutes,
  publicRoutes,
  type Row,
  snsActions,
  snsActionsOfConsole,
  sqsActions,
} from './permissions.ts';
import { basicAuthorization, formRequest, sign, sqsRequest, submit } from './requests.ts';

/** Checks every row of `permissions.ts`. */

const server = useGuardedServer();
const consoles = { on: '', 'read-only': '' };
const closers: (() => Promise<void>)[] = [];

beforeAll(async () => {
  for (const mode of ['on', 'read-only'] as const) {
    const { url, close } = await startAdminPort(server.database, {
      access: guardedAccess,
      console: mode,
    });
    consoles[mode] = url;
    closers.push(close);
  }
});
afterAll(() => Promise.all(closers.map((close) => close())));

const withoutVariant = (name: string) => name.replace(/,.*/, '');
const namesIn = (table: object) => new Set(Object.keys(table).map(withoutVariant));

const routes: Record<string, Row> = {
  ...consoleRoutes,
  ...Object.fromEntries(
    [
      ...Object.entries(sqsActions),
      ...Object.entries(snsActions).filter(([name]) =>
        snsActionsOfConsole.includes(withoutVariant(name)),
      ),
    ].map(([name, row]) => [`POST /actions/${name}`, row]),
  ),
};

it('has a row for every action and every route', async () => {
  expect(namesIn(sqsActions)).toEqual(new Set(operations.keys()));
  expect(namesIn(snsActions)).toEqual(new Set(registeredInSns.map(({ action }) => action)));

  const app = Fastify();
  const registered = new Set<string>();
  app.addHook('onRoute', ({ method, url }) => {
    const [, path = '/*'] = url.split('/console/api');
    if (path !== '/*' && method !== 'HEAD') {
      registered.add(`${method} ${path}`);
    }
  });
  new Console(readConfig({})).addTo(app);
  await app.ready();
  await app.close();
  expect(new Set([...namesIn(routes), ...publicRoutes])).toEqual(registered);
});

type Door = 'SQS' | 'SNS' | 'console';

async function prepare(door: Door, name: string, row: Row, caller?: string) {
  const target = withoutVariant(name)
    .replace(':name', '<queue>')
    .replace(/:(\w+)/, '<$1>');
  const scene = await createScene(server.database.pool, row, target + JSON.stringify(row), caller);
  const input = JSON.parse(scene.fill(JSON.stringify(row.input ?? {})));

  function ask(key: Credentials | undefined, userAgent: string, consoleUrl: string) {
    if (door === 'console') {
      const [method = '', path] = scene.fill(`${target}?${row.query ?? ''}`).split(' ');
      const headers = { 'content-type': 'application/json', ...(key && basicAuthorization(key)) };
      const body = method === 'GET' ? null : JSON.stringify(input);
      return send(`${consoleUrl}/console/api${path}`, { method, headers, body });
    }
    const request =
      door === 'SQS'
        ? sqsRequest(server.url, target, input)
        : formRequest(server.url, { Action: target, Version: '2010-03-31', ...input });
    request.headers['user-agent'] = userAgent;
    const scope = { service: door.toLowerCase() };
    return submit(server.url, key ? sign(request, key, { scope }) : request);
  }

  /** Returns `done`, `refused`, or else the answer. */
  async function attempt(key?: Credentials, { userAgent = 'test', consoleUrl = consoles.on } = {}) {
    const { status, body } = await ask(key, userAgent, consoleUrl);
    if (status === (row.status ?? 200)) {
      return body.includes(scene.fill(row.shows ?? '')) ? 'done' : 'refused';
    }
    const refusal = key ? /AccessDenied|AuthorizationError/ : /MissingAuthenticationToken/;
    return [401, 403].includes(status) && refusal.test(body) ? 'refused' : `${status} ${body}`;
  }

  if (row.shows && name.startsWith('GET')) {
    // Some lists are cached, and an old one would hide the scene from everyone.
    await expect.poll(() => attempt(rootKey)).toBe('done');
  }
  return { ...scene, attempt };
}

const everything = { Action: '*' };
/** A policy cannot be empty. */
const nothing = { Action: 'kms:Decrypt' };
const issue = (statements: PolicyStatement[], owner = {}) =>
  server.keys.issue(policyOf(nothing, ...statements), owner);
const issueAbroad = (userName: string, statements = [everything]) =>
  issue(statements, { accountId: otherAccount, userName });

describe.each([
  ['SQS', sqsActions],
  ['SNS', snsActions],
  ['console', routes],
] as const)('In %s', (door, table) => {
  const rows = Object.entries(table);

  it.each(rows)('%s needs each of its permissions, and no other', async (name, row) => {
    const { attempt, arnOf, read } = await prepare(door, name, row);
    const permissions = permissionsOf(row);
    const needed = permissions.map(({ resource, Action }) => ({
      Action,
      Resource: arnOf(resource, Action),
    }));
    const keys: Record<string, Credentials | undefined> = { 'without a key': undefined };
    for (const [index, permission] of permissions.entries()) {
      const { resource, Action } = permission;
      const denial = { ...needed[index], Effect: 'Deny' as const };
      const what = `${Action} on ${resource}`;
      // Everything else is allowed, so no other permission can stand in.
      keys[`without an Allow for ${what}`] = await issue([
        { Action: undefined, NotAction: Action },
        { Action, Resource: undefined, NotResource: denial.Resource },
      ]);
      keys[`with a Deny of ${what}`] = await issue([everything, denial]);
      if (/^(queue|source|otherQueue|topic)$/.test(resource)) {
        const userName = deniedUser(permission);
        keys[`with the resource's Deny of ${what}`] = await issue([everything], { userName });
      }
      if (resource.startsWith('new') ? name.endsWith('with tags') : resource !== 'account') {
        const Condition = { StringEquals: { 'aws:ResourceTag/stage': 'live' } };
        keys[`with a Deny by tag of ${what}`] = await issue([everything, { ...denial, Condition }]);
      }
      for (const key of row.sets ?? []) {
        const Condition = { Null: { [key]: false } };
        keys[`with a Deny by ${key} of ${what}`] = await issue([
          everything,
          { ...denial, Condition },
        ]);
      }
    }

    const before = await read();
    for (const [how, key] of Object.entries(keys)) {
      expect(await attempt(key), how).toBe('refused');
    }
    const isChange = door === 'console' && name.startsWith('POST') && !row.changesNothing;
    if (door === 'console') {
      const outcome = await attempt(rootKey, { consoleUrl: consoles['read-only'] });
      expect(outcome, 'in a read-only console').toBe(isChange ? 'refused' : 'done');
    }
    if (door === 'console' && /<(?!new)|:name|:messageId/.test(name + JSON.stringify(row))) {
      expect(await attempt(await issueAbroad('stranger')), 'in another account').not.toBe('done');
    }
    expect(await read()).toEqual(before);
    expect(await attempt(await issue(needed))).toBe('done');
  });

  // The others act on the caller's own account, as does the console.
  const naming = rows.filter(
    ([, { needs }]) => !(needs.account || needs.newQueue || needs.newTopic),
  );
  if (door === 'console') {
    return;
  }

  it.each(naming)('%s is open to another account only if it is shared', async (name, row) => {
    const { attempt } = await prepare(door, name, row, otherAccount);
    expect(await attempt(await issueAbroad('stranger')), 'by its key alone').toBe('refused');
    expect(await attempt(await issueAbroad('partner', [])), 'by the resource alone').toBe(
      'refused',
    );
    expect(await attempt(await issueAbroad('partner'))).toBe(row.isShared ? 'done' : 'refused');
  });

  it.each(naming)("%s is open to the owner's users by the resource's policy", async (name, row) => {
    const { attempt } = await prepare(door, name, row);
    const outcome = await attempt(await issue([]), { userAgent: 'guest' });
    expect(outcome).toBe(row.needs.subscription ? 'refused' : 'done');
  });

  it.each(rows)('%s is open without a signature only if SQS shares it', async (name, row) => {
    const { attempt } = await prepare(door, name, row);
    expect(await attempt(undefined, { userAgent: 'guest' })).toBe(
      door === 'SQS' && row.isShared ? 'done' : 'refused',
    );
  });
});
