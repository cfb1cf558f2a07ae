import aws4 from 'aws4';
import { describe, expect, it } from 'vitest';
import { encryptionKey, policyOf, TestKeys } from '../../access/access-keys.ts';
import { useDatabase } from '../../support/database.ts';
import { useServer } from '../../support/server.ts';

const database = useDatabase();
const keys = new TestKeys(database);

describe.each([
  { from: 'a trusted proxy', trustedProxies: ['127.0.0.1'], isBelieved: true },
  {
    from: 'another address than that of the proxy',
    trustedProxies: ['192.0.2.9'],
    isBelieved: false,
  },
  { from: 'anybody, without a proxy', trustedProxies: [], isBelieved: false },
])('A request from $from', ({ trustedProxies, isBelieved }) => {
  const server = useServer(database, {
    access: { rootKey: undefined, encryptionKeys: [encryptionKey], isOpenWithoutKeys: false },
    trustedProxies,
  });

  async function statusOf(policy: string, headers: Record<string, string>, signedHost?: string) {
    const host = signedHost ?? new URL(server.url).host;
    const request = { service: 'sqs', host, path: '/?Action=ListQueues', signQuery: true };
    const { path } = aws4.sign(request, await keys.issue(policy));
    return (await fetch(`${server.url}${path}`, { headers })).status;
  }

  const [expected, can] = isBelieved ? [200, 'can'] : [403, 'cannot'];

  it(`${can} name the client's address`, async () => {
    const policy = policyOf({ Condition: { IpAddress: { 'aws:SourceIp': '192.0.2.1' } } });
    expect(await statusOf(policy, { 'x-forwarded-for': '192.0.2.1' })).toBe(expected);
    // The client wrote the first address, and the proxy appended the second.
    expect(await statusOf(policy, { 'x-forwarded-for': '192.0.2.1, 192.0.2.2' })).toBe(403);
  });

  it(`${can} claim that the client used TLS`, async () => {
    const policy = policyOf({ Condition: { Bool: { 'aws:SecureTransport': 'true' } } });
    expect(await statusOf(policy, { 'x-forwarded-proto': 'https' })).toBe(expected);
    expect(await statusOf(policy, {})).toBe(403);
  });

  it(`${can} name the host that was signed`, async () => {
    const host = 'sqs.example.com';
    expect(await statusOf(policyOf({}), { 'x-forwarded-host': host }, host)).toBe(expected);
    expect(await statusOf(policyOf({}), {}, host)).toBe(403);
  });
});
