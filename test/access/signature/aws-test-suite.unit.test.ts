import { createHash } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import {
  calculateSignature,
  canonicalRequest,
  deriveSigningKey,
} from '../../../src/access/signature/calculate-signature.ts';
import { readSignature } from '../../../src/access/signature/read-signature.ts';
import type { SignableRequest } from '../../../src/access/signature/signable-request.ts';
import { type SignedExample, signedExamples, testSuite } from './aws-test-suite.ts';

const {
  accessKeyId,
  secretAccessKey,
  credentialScope: scope,
  host,
  signedAt,
  expiresInSeconds,
} = testSuite;
const credential = `${accessKeyId}/${scope.date}/${scope.region}/${scope.service}/${scope.terminator}`;

function sha256(body: string): string {
  return createHash('sha256').update(body).digest('hex');
}

function namesOf(headers: readonly string[]): string {
  const names = headers.filter((_, index) => index % 2 === 0).map((name) => name.toLowerCase());
  return [...new Set(names)].sort().join(';');
}

function signedInHeader({
  method = 'GET',
  url,
  headers = [],
  body = '',
  inHeader,
}: SignedExample): SignableRequest {
  const signed = ['Host', host, ...headers, 'X-Amz-Date', signedAt];
  if (body !== '') {
    signed.push('x-amz-content-sha256', sha256(body));
  }
  const authorization = `AWS4-HMAC-SHA256 Credential=${credential}, SignedHeaders=${namesOf(signed)}, Signature=${inHeader}`;
  return {
    method,
    url,
    rawHeaders: [...signed, 'Authorization', authorization],
    body: Buffer.from(body),
  };
}

function signedInUrl({
  method = 'GET',
  url,
  headers = [],
  body = '',
  inUrl,
}: SignedExample): SignableRequest {
  const rawHeaders = ['Host', host, ...headers];
  const parameters = new URLSearchParams({
    'X-Amz-Algorithm': 'AWS4-HMAC-SHA256',
    'X-Amz-Credential': credential,
    'X-Amz-Date': signedAt,
    'X-Amz-SignedHeaders': namesOf(rawHeaders),
    'X-Amz-Expires': String(expiresInSeconds),
    'X-Amz-Signature': inUrl,
  });
  return {
    method,
    url: `${url}${url.includes('?') ? '&' : '?'}${parameters}`,
    rawHeaders,
    body: Buffer.from(body),
  };
}

/** The suite's signatures are for no real service, so only the calculation can be compared. */
function calculate(request: SignableRequest): string {
  const signature = readSignature(request);
  if (signature === undefined) {
    throw new Error('The request is not signed.');
  }
  return calculateSignature(
    canonicalRequest(signature, sha256(request.body.toString())),
    signature,
    deriveSigningKey(secretAccessKey, signature.credentialScope),
  );
}

describe("AWS's test suite", () => {
  it.each(signedExamples)('has the signature of $name in a header', (example) => {
    expect(calculate(signedInHeader(example))).toBe(example.inHeader);
  });

  it.each(signedExamples)('has the signature of $name in a presigned URL', (example) => {
    expect(calculate(signedInUrl(example))).toBe(example.inUrl);
  });
});
