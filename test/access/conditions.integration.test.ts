import { beforeAll, describe, expect, it } from 'vitest';
import { startAdminPort } from '../admin/console/console-port.ts';
import { useDatabase } from '../support/database.ts';
import { send } from '../support/protocol-requests.ts';
import { useServer } from '../support/server.ts';
import { createQueue } from '../support/sql-api-calls.ts';
import { guardedAccess, otherAccount, ownAccount, policyOf, TestKeys } from './access-keys.ts';
import { basicAuthorization, sign, sqsRequest, submit } from './requests.ts';

/** The value of each condition key, for every kind of caller. Null means that the request lacks the key. */

const database = useDatabase();
const keys = new TestKeys(database);

type Values = Record<string, string | null>;

const headers = {
  'user-agent': 'shop/1.0',
  'x-forwarded-for': '198.51.100.1, 192.0.2.7',
  'x-forwarded-proto': 'https',
};
const ofRequest: Values = {
  'aws:UserAgent': 'shop/1.0',
  'aws:RequestedRegion': 'us-east-1',
  'aws:ResourceAccount': ownAccount,
  'aws:PrincipalIsAWSService': 'false',
  'aws:ViaAWSService': 'false',
  'aws:SourceArn': null,
  'aws:TagKeys': null,
};
const ofUser = (accountId: string): Values => ({
  'aws:username': 'ann',
  'aws:userid': 'ann',
  'aws:PrincipalArn': `arn:aws:iam::${accountId}:user/ann`,
  'aws:PrincipalAccount': accountId,
  'aws:PrincipalType': 'User',
});
const ofStranger: Values = {
  'aws:username': null,
  'aws:userid': 'anonymous',
  'aws:PrincipalArn': null,
  'aws:PrincipalAccount': 'anonymous',
  'aws:PrincipalType': 'Anonymous',
};

describe.each([
  ['an untrusted', [], { 'aws:SourceIp': '127.0.0.1', 'aws:SecureTransport': 'false' }],
  ['a trusted', ['127.0.0.1'], { 'aws:SourceIp': '192.0.2.7', 'aws:SecureTransport': 'true' }],
])('Behind %s proxy', (_name, trustedProxies, ofConnection) => {
  const settings = { access: guardedAccess, trustedProxies };
  const server = useServer(database, settings);
  let api = '';
  beforeAll(async () => {
    const { url, close } = await startAdminPort(database, settings);
    api = `${url}/console/api`;
    return close;
  });

  /** Each returns a function that asks for a queue. */
  const overSqs = (accountId?: string) => async () => {
    const key = accountId && (await keys.issue(policyOf({}), { accountId }));
    return (queue: string) => {
      const QueueUrl = `${server.url}/${ownAccount}/${queue}`;
      const request = sqsRequest(server.url, 'ReceiveMessage', { QueueUrl });
      Object.assign(request.headers, headers);
      return submit(server.url, key ? sign(request, key) : request);
    };
  };
  const inConsole = (hasSession: boolean) => async () => {
    const key = await keys.issue();
    // A session must not keep the origin of its sign-in.
    const signIn = await send(`${api}/session`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(key),
    });
    const cookie = signIn.headers.getSetCookie()[0]?.split(';')[0] ?? '';
    const all = { ...headers, ...(hasSession ? { cookie } : basicAuthorization(key)) };
    return (queue: string) => send(`${api}/queues/${queue}/messages`, { headers: all });
  };

  it.each([
    ['a signed request', overSqs(ownAccount), ofUser(ownAccount)],
    ['a request of another account', overSqs(otherAccount), ofUser(otherAccount)],
    ['an unsigned request', overSqs(), ofStranger],
    ['a script in the console', inConsole(false), ofUser(ownAccount)],
    ['a session of the console', inConsole(true), ofUser(ownAccount)],
  ])('%s has its condition keys', async (_caller, open, ofCaller) => {
    const ask = await open();
    const statusIfDenied = async (Condition: object) => {
      const Policy = policyOf({ Principal: '*' }, { Principal: '*', Effect: 'Deny', Condition });
      return (await ask(await createQueue(database.pool, { Policy }))).status;
    };
    for (const [key, value] of Object.entries({ ...ofRequest, ...ofCaller, ...ofConnection })) {
      const condition = value ? { StringEquals: { [key]: value } } : { Null: { [key]: true } };
      expect(await statusIfDenied(condition), key).toBe(403);
    }
    const start = { 'aws:CurrentTime': new Date().toISOString() };
    expect(await statusIfDenied({ DateGreaterThanEquals: start })).toBe(403);
    expect(await statusIfDenied({ DateLessThan: start })).toBe(200);

    // A statement applies only if every operator and every key matches.
    const [right, wrong] = [{ 'aws:UserAgent': 'shop/1.0' }, { 'aws:ResourceAccount': 'other' }];
    expect(await statusIfDenied({ StringEquals: { ...right, ...wrong } })).toBe(200);
    expect(await statusIfDenied({ StringEquals: { ...wrong, ...right } })).toBe(200);
    expect(await statusIfDenied({ StringEquals: right, StringLike: wrong })).toBe(200);
  });
});
