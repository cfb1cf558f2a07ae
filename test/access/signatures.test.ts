import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import type { Credentials } from '../support/clients.ts';
import { policyOf, rootKey, useGuardedServer } from './access-keys.ts';
import {
  formRequest,
  type PlainRequest,
  places,
  type Signing,
  sign,
  sqsRequest,
  submit,
} from './requests.ts';

/** Which signatures a server accepts. Each request here is right in everything but what its row names. */

const server = useGuardedServer();

beforeAll(() => {
  // Only the date stands still, so that the limits are exact.
  vi.setSystemTime('2026-12-24T08:00:00Z');
});
afterAll(() => {
  vi.useRealTimers();
});

type Change = Partial<PlainRequest>;

interface Case extends Signing {
  key?: Partial<Credentials>;
  /** What is changed before the request is signed. */
  before?: Change;
  /** What is changed on its way. */
  after?: Change;
  signature?(value: string): string;
}

const accepted = /^200 /;
const mismatch = /^403 .*The request signature we calculated does not match/;
const unknownKey = /^403 .*The security token included in the request is invalid/;
const expired = /^403 .*Signature expired/;
const early = /^403 .*Signature not yet current/;
const [minutes15, week] = [900, 604_800];
const expiring = (seconds: number | string) => ({ query: { 'X-Amz-Expires': `${seconds}` } });
const manyParameters = Object.fromEntries(Array.from({ length: 501 }, (_, at) => [`p${at}`, '']));

const everywhere: [string, Case, RegExp][] = [
  ['is right', {}, accepted],
  ['names any region', { scope: { region: 'mars-1' } }, accepted],
  ['is 15 minutes old', { ageSeconds: minutes15 }, accepted],
  ['is 15 minutes early', { ageSeconds: -minutes15 }, accepted],
  ['is older', { ageSeconds: minutes15 + 1 }, expired],
  ['is earlier', { ageSeconds: -minutes15 - 1 }, early],

  ['has another secret', { key: { secretAccessKey: 'guessed' } }, mismatch],
  ['has an empty secret', { key: { secretAccessKey: '' } }, mismatch],
  ['has an unknown ID', { key: { accessKeyId: 'UNKNOWNUNKNOWNUNKNOWN' } }, unknownKey],
  ['is cut short', { signature: (value) => value.slice(0, -1) }, mismatch],
  ['is too long', { signature: (value) => `${value}0` }, mismatch],
  ['is wrong at its end', { signature: (value) => `${value.slice(0, -1)}g` }, mismatch],
  ['is empty', { signature: () => '' }, /^400 .*IncompleteSignature/],
  ['names another algorithm', { algorithm: 'AWS4-HMAC-SHA512' }, /^400 .*Unsupported AWS/],
  ['has a token header', { before: { headers: { 'x-amz-security-token': 't' } } }, unknownKey],
  ['has a token parameter', { before: { query: { 'X-Amz-Security-Token': 't' } } }, unknownKey],

  ['is for another service', { scope: { service: 'sns' } }, /^403 .*correct service/],
  ['is for another day', { scope: { date: '20261223' } }, /^403 .*Date in Credential scope/],
  ['has another terminator', { scope: { terminator: 'aws5' } }, /^403 .*valid terminator/],
  ['has a longer scope', { scope: { terminator: 'aws4_request/x' } }, /^400 .*exactly 5/],

  ['leaves out the host', { unsigned: 'host' }, /^403 .*'Host' or ':authority' must be/],
  ['leaves out the action', { unsigned: 'x-amz-target' }, /^403 .*'X-Amz-Target' must be/],
  [
    'leaves out the body',
    {
      payload: 'UNSIGNED-PAYLOAD',
      before: { headers: { 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD' } },
    },
    mismatch,
  ],
  ['covers over 500 parameters', { before: { query: manyParameters } }, mismatch],

  ['is for another body', { after: { body: '{"MaxResults":1}' } }, mismatch],
  ['is for another path', { before: { path: '/other' }, after: { path: '/' } }, mismatch],
  ['is for another method', { before: { method: 'PUT' }, after: { method: 'POST' } }, mismatch],
  ['is for fewer parameters', { after: { query: { MaxResults: '1' } } }, mismatch],
  ['is for another host', { after: { headers: { host: 'example.com' } } }, mismatch],
  [
    'is for a host that an untrusted proxy names',
    {
      before: { headers: { host: 'example.com' } },
      after: { headers: { host: 'localhost', 'x-forwarded-host': 'example.com' } },
    },
    mismatch,
  ],
  [
    'is for another action',
    { after: { headers: { 'x-amz-target': 'AmazonSQS.CreateQueue' } } },
    mismatch,
  ],
];

const onlyIn: Record<(typeof places)[number], [string, Case, RegExp][]> = {
  header: [
    ['is old, whatever the URL says', { ageSeconds: 901, before: expiring(week) }, expired],
    ['is for another time', { after: { headers: { 'x-amz-date': '20261224T080001Z' } } }, mismatch],
    [
      'is in the URL too',
      { before: { query: { 'X-Amz-Algorithm': 'AWS4-HMAC-SHA256' } } },
      /^403 .*Found both/,
    ],
  ],
  URL: [
    ['expires now', { ageSeconds: 90, before: expiring(90) }, accepted],
    ['has expired', { ageSeconds: 91, before: expiring(90) }, expired],
    ['has expired at once', { ageSeconds: 1, before: expiring(0) }, expired],
    ['lasts a week', { ageSeconds: week, before: expiring(week) }, accepted],
    ['is over a week old', { ageSeconds: week + 1, before: expiring(week) }, expired],
    ['would last longer', { before: expiring(week + 1) }, /^400 .*less than a week/],
    ['would last for ever', { before: expiring('never') }, /^400 .*should be a number/],
    ['has an expiry with a unit', { before: expiring('90s') }, /^400 .*should be a number/],
    ['is early, however long it lasts', { ageSeconds: -901, before: expiring(week) }, early],
    ['was extended', { ageSeconds: 91, before: expiring(90), after: expiring(900) }, mismatch],
    ['is for another time', { after: { query: { 'X-Amz-Date': '20261224T080001Z' } } }, mismatch],
    [
      'has an unsigned action and an expiry',
      { unsigned: 'x-amz-target', before: expiring(90) },
      /^403 .*'X-Amz-Target' must be/,
    ],
    [
      'has an unsigned host and an expiry',
      { unsigned: 'host', before: expiring(90) },
      /^403 .*'Host' or ':authority' must be/,
    ],
  ],
};

function changed(request: PlainRequest, change: Change = {}): PlainRequest {
  const query = { ...request.query, ...change.query };
  return { ...request, ...change, query, headers: { ...request.headers, ...change.headers } };
}

function withSignature(request: PlainRequest, edit?: Case['signature']): PlainRequest {
  const { authorization } = request.headers;
  const inUrl = request.query['X-Amz-Signature'];
  if (edit === undefined) {
    return request;
  }
  return authorization === undefined
    ? changed(request, { query: { 'X-Amz-Signature': edit(inUrl ?? '') } })
    : changed(request, { headers: { authorization: authorization.replace(/\w+$/, edit) } });
}

async function answerTo(request: PlainRequest): Promise<string> {
  const { status, body } = await submit(server.url, request);
  return `${status} ${body.replaceAll('\n', ' ')}`;
}

describe.each(['the root key', 'an ordinary key'])('With %s', (kind) => {
  let key: Credentials;
  beforeAll(async () => {
    key = kind === 'the root key' ? rootKey : await server.keys.issue(policyOf({ Action: '*' }));
  });

  describe.each(places)('a signature in the %s', (place) => {
    it.each([...everywhere, ...onlyIn[place]])('that %s', async (_name, given, answer) => {
      const request = changed(sqsRequest(server.url, 'ListQueues'), given.before);
      const signed = sign(request, { ...key, ...given.key }, { ...given, place });
      const sent = withSignature(changed(signed, given.after), given.signature);
      // The second request meets whatever the first has left in a cache.
      expect(await answerTo(sent)).toMatch(answer);
      expect(await answerTo(sent)).toMatch(answer);
    });

    it.each([
      ['sqs', 'ListQueues'],
      ['sns', 'ListTopics'],
      ['sts', 'GetCallerIdentity'],
    ])('must be scoped to %s for %s', async (own, Action) => {
      const request = formRequest(server.url, { Action });
      for (const service of ['sqs', 'sns', 'sts']) {
        expect(await answerTo(sign(request, key, { place, scope: { service } }))).toMatch(
          service === own ? accepted : /^403 .*correct service/,
        );
      }
      expect(await answerTo(request)).toMatch(/^403 .*MissingAuthenticationToken/);
    });

    it("is not valid with another key's secret", async () => {
      const other = await server.keys.issue();
      const request = sqsRequest(server.url, 'ListQueues');
      expect(await answerTo(sign(request, other, { place }))).toMatch(accepted);
      for (const [{ accessKeyId }, { secretAccessKey }] of [
        [key, other],
        [other, key],
      ] as const) {
        const signed = sign(request, { accessKeyId, secretAccessKey }, { place });
        expect(await answerTo(signed)).toMatch(mismatch);
      }
    });

    it('does not count as absent if it is wrong, even at a public queue', async () => {
      const Attributes = { Policy: policyOf({ Principal: '*' }) };
      const queue = await server.client('JSON').createQueue({ QueueName: 'public', Attributes });
      const request = sqsRequest(server.url, 'GetQueueAttributes', { QueueUrl: queue.QueueUrl });
      expect(await answerTo(request)).toMatch(accepted);
      const wrong = { ...key, secretAccessKey: 'guessed' };
      expect(await answerTo(sign(request, wrong, { place }))).toMatch(mismatch);
    });
  });
});
