import { urlToHttpOptions } from 'node:url';
import aws4 from 'aws4';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { rootKey, useGuardedServer } from '../access/access-keys.ts';
import { sendOnOwnConnection } from '../support/protocol-requests.ts';
import { fuzz } from './fuzz.ts';

const server = useGuardedServer();

const refusals = [400, 403];

/** Characters that a header may have. */
const headerText = fc.oneof(
  fc.string({ unit: fc.constantFrom(...'azAZ09 /;=.+-*,"%:') }),
  fc.constantFrom(
    'AWS4-HMAC-SHA256',
    'AWS4-HMAC-SHA256 Credential=a/b/c/sqs/aws4_request, SignedHeaders=host, Signature=0',
    '20261301T000000Z',
    '99991231T235959Z',
    '__proto__',
  ),
);

const body = '{"QueueNamePrefix":"a"}';

function signedHeaders(): Record<string, string> {
  const { headers } = aws4.sign(
    {
      service: 'sqs',
      region: 'us-east-1',
      method: 'POST',
      host: new URL(server.url).host,
      path: '/',
      headers: {
        'Content-Type': 'application/x-amz-json-1.0',
        'X-Amz-Target': 'AmazonSQS.ListQueues',
      },
      body,
    },
    rootKey,
  );
  return Object.fromEntries(
    Object.entries(headers ?? {}).map(([name, value]) => [name, String(value)]),
  );
}

interface Change {
  header?: string;
  /** Undefined: the header is left out. */
  value?: string | undefined;
  body?: string;
  path?: string;
}

const change: fc.Arbitrary<Change> = fc.oneof(
  fc.record({
    header: fc.constantFrom('Authorization', 'X-Amz-Date', 'X-Amz-Target', 'Content-Type', 'Host'),
    value: fc.option(headerText, { nil: undefined }),
  }),
  fc.record({ body: fc.json() }),
  fc.record({ path: fc.webPath().map((path) => `/x${path}`) }),
  fc.record({ path: fc.webQueryParameters().map((query) => `/?a=b&${query}`) }),
);

async function sendChanged({ header, value, ...changed }: Change): Promise<number> {
  const headers = signedHeaders();
  if (header !== undefined) {
    delete headers[header];
  }
  const { status } = await sendOnOwnConnection(
    {
      ...urlToHttpOptions(new URL(server.url)),
      method: 'POST',
      path: changed.path ?? '/',
      // Node.js would add the header that is left out.
      setHost: false,
      headers: {
        ...headers,
        ...(header !== undefined && value !== undefined && { [header]: value }),
        'Content-Length': Buffer.byteLength(changed.body ?? body),
      },
    },
    changed.body ?? body,
  );
  return status;
}

fuzz('refuses a signed request in which anything was changed', () =>
  fc.property(change, async (changed) => {
    expect(refusals).toContain(await sendChanged(changed));
  }),
);

it('accepts the same request unchanged', async () => {
  expect(await sendChanged({})).toBe(200);
});
