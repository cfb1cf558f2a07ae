import { createHash } from 'node:crypto';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { readSignature } from '../../../src/access/signature/read-signature.ts';
import type { SignableRequest } from '../../../src/access/signature/signable-request.ts';
import {
  type VerifyOptions,
  verifySignature,
} from '../../../src/access/signature/verify-signature.ts';
import { signatureDoesNotMatch } from '../../../src/sqs/errors.ts';
import { credentials, region, signers, signText, type UnsignedRequest } from './signers.ts';

const now = new Date('2026-12-24T08:00:00Z');

/** Returns the access key of a request with a valid signature. */
function verify(
  request: SignableRequest,
  changedOptions: Partial<VerifyOptions> = {},
): string | undefined {
  const signature = readSignature(request);
  if (signature !== undefined) {
    const { secretAccessKey } = credentials;
    verifySignature(request, signature, { secretAccessKey, now, ...changedOptions });
  }
  return signature?.accessKeyId;
}

const text = fc.string({ unit: 'grapheme', maxLength: 12 });
const segment = fc.oneof(
  text.map(encodeURIComponent),
  // Encoded twice, as what names an encoded path.
  text.map((name) => encodeURIComponent(encodeURIComponent(name))),
  fc.constantFrom('.', '..', '', '000000000000', "it's(fine)!*", 'a+b'),
);

const anyRequest: fc.Arbitrary<UnsignedRequest> = fc.record({
  method: fc.constantFrom('GET', 'POST'),
  host: fc.constantFrom('sqs.example.com', 'localhost:9324', '127.0.0.1:80', '[::1]:9324'),
  path: fc.array(segment, { maxLength: 5 }).map((segments) => `/${segments.join('/')}`),
  query: fc.dictionary(
    text.map((name) => `p${name}`),
    text,
    { maxKeys: 5 },
  ),
  headers: fc.record(
    {
      'x-amz-target': fc.constant('AmazonSQS.SendMessage'),
      'x-note': fc.constantFrom('plain', 'two  spaces', ' around ', 'tab\there', ''),
      'content-type': fc.constantFrom('application/x-amz-json-1.0', 'text/plain; charset=utf-8'),
    },
    { requiredKeys: [] },
  ),
  body: text,
});

const send: UnsignedRequest = {
  method: 'POST',
  host: 'localhost:9324',
  path: '/000000000000/orders',
  query: { Action: 'SendMessage' },
  headers: { 'x-amz-target': 'AmazonSQS.SendMessage', 'x-note': 'a' },
  body: '{"MessageBody":"hello"}',
};

/** Replaces a text where it occurs first in the URL or in the value of a header. */
function replace(from: string | RegExp, to: string) {
  return (request: SignableRequest): SignableRequest => {
    const url = request.url.replace(from, to);
    const rawHeaders = request.rawHeaders.map((value, index) =>
      index % 2 === 1 && url === request.url ? value.replace(from, to) : value,
    );
    return { ...request, url, rawHeaders };
  };
}

const changes: Record<string, (request: SignableRequest) => SignableRequest> = {
  'another method': (request) => ({ ...request, method: 'GET' }),
  'another path': replace('/orders', '/payments'),
  'another parameter': replace('SendMessage', 'DeleteQueue'),
  'one more parameter': replace('?', '?MessageBody=x&'),
  'another body': (request) => ({ ...request, body: Buffer.from('{"MessageBody":"bye"}') }),
  'no body': (request) => ({ ...request, body: Buffer.alloc(0) }),
  'another header': replace(/^a$/, 'b'),
  'a header twice': (request) => ({
    ...request,
    rawHeaders: [...request.rawHeaders, 'X-Note', 'a'],
  }),
  'another host': replace('localhost', 'example.com'),
  'another time': replace('T080000Z', 'T080001Z'),
  'another signature': replace(/(Signature=.*)[0-9a-f]/, '$1g'),
  'a shorter signature': replace(/(Signature=.*)[0-9a-f]/, '$1'),
};

describe.each(Object.entries(signers))('A request signed %s', (_name, sign) => {
  it('is accepted', async () => {
    await fc.assert(
      fc.property(anyRequest, async (request) => {
        expect(verify(await sign(request, now))).toBe(credentials.accessKeyId);
      }),
      { numRuns: 100, seed: 1 },
    );
  });

  it.each(Object.entries(changes))('is refused with %s', async (_change, change) => {
    const request = await sign(send, now);
    expect(verify(request)).toBe(credentials.accessKeyId);
    expect(() => verify(change(request))).toThrow(signatureDoesNotMatch());
  });

  it('is accepted on the next day', async () => {
    const tomorrow = new Date('2026-12-25T08:00:00Z');
    expect(verify(await sign(send, now))).toBe(credentials.accessKeyId);
    expect(verify(await sign(send, tomorrow), { now: tomorrow })).toBe(credentials.accessKeyId);
  });

  it('is accepted behind a proxy that replaces the host', async () => {
    const request = replace(send.host, 'backend:8080')(await sign(send, now));
    expect(() => verify(request)).toThrow(signatureDoesNotMatch());
    expect(() => verify(request, { otherHosts: ['example.com'] })).toThrow(signatureDoesNotMatch());
    expect(verify(request, { otherHosts: ['example.com', send.host] })).toBe(
      credentials.accessKeyId,
    );
  });
});

it('A request with more parameters than any action has is refused', async () => {
  const names = Array.from({ length: 501 }, (_, index) => `p${index}`);
  const query = Object.fromEntries(names.map((name) => [name, '']));
  const request = await signers['in a header by @smithy/signature-v4']({ ...send, query }, now);
  expect(() => verify(request)).toThrow(signatureDoesNotMatch());
});

it.each(Object.entries(signers))('UNSIGNED-PAYLOAD is refused %s', async (_name, sign) => {
  const headers = { ...send.headers, 'X-Amz-Content-Sha256': 'UNSIGNED-PAYLOAD' };
  const request = await sign({ ...send, headers }, now);
  const changed = { ...request, body: Buffer.from('{"MessageBody":"bye"}') };
  expect(() => verify(changed)).toThrow(signatureDoesNotMatch());
});

/** Requests that are written as no library does, with their canonical form by the rules of AWS. */
it.each([
  {
    what: 'signed headers in the order of the client, one of them named twice',
    url: '/',
    signedHeaders: 'X-Amz-Date;Host;Host',
    canonical: ['/', '', 'x-amz-date:20261224T080000Z', 'host:localhost', '', 'x-amz-date;host'],
  },
  {
    what: 'repeated parameters, a plus for a space, and escapes that need not be',
    url: '/?b=2&b=1&a+b=%2f&%61',
    signedHeaders: 'host',
    canonical: ['/', 'a=&a%20b=%2F&b=1&b=2', 'host:localhost', '', 'host'],
  },
])('A signature holds with $what', async ({ url, signedHeaders, canonical }) => {
  const sha256 = (content: string) => createHash('sha256').update(content).digest('hex');
  const scope = `20261224/${region}/sqs/aws4_request`;
  const signature = await signText(
    `AWS4-HMAC-SHA256\n20261224T080000Z\n${scope}\n${sha256(['POST', ...canonical, sha256('')].join('\n'))}`,
    now,
  );
  const authorization = `AWS4-HMAC-SHA256 Credential=${credentials.accessKeyId}/${scope},SignedHeaders=${signedHeaders},Signature=${signature}`;
  const headers = { Host: 'localhost', 'X-Amz-Date': '20261224T080000Z', authorization };
  const rawHeaders = Object.entries(headers).flat();
  expect(verify({ method: 'POST', url, rawHeaders, body: Buffer.alloc(0) })).toBe(
    credentials.accessKeyId,
  );
});
