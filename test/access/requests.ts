import { createHash, createHmac } from 'node:crypto';
import type { Credentials } from '../support/clients.ts';
import { sendOnOwnConnection } from '../support/protocol-requests.ts';

/** Requests that a test can sign correctly in ways that no library would. */

export interface PlainRequest {
  method: string;
  path: string;
  query: Record<string, string>;
  /** By lowercase name. */
  headers: Record<string, string>;
  body: string;
}

export const places = ['header', 'URL'] as const;

export interface Signing {
  place?: (typeof places)[number];
  /** Negative for a signature from the future. */
  ageSeconds?: number;
  algorithm?: string;
  scope?: { date?: string; region?: string; service?: string; terminator?: string };
  /** A header that the signature leaves out. */
  unsigned?: string;
  /** What the signature has in place of the body's hash. */
  payload?: string;
}

/** An SQS request of the JSON protocol. */
export function sqsRequest(url: string, action: string, input: object = {}): PlainRequest {
  const headers = {
    host: new URL(url).host,
    'content-type': 'application/x-amz-json-1.0',
    'x-amz-target': `AmazonSQS.${action}`,
  };
  return { method: 'POST', path: '/', query: {}, headers, body: JSON.stringify(input) };
}

/** A request of the Query protocol, with lists written as SNS takes them. */
export function formRequest(url: string, input: object): PlainRequest {
  const flatten = (value: unknown, ...path: string[]): [string, string][] =>
    typeof value === 'object' && value !== null
      ? Object.entries(value).flatMap(([name, member], index) =>
          flatten(member, ...path, Array.isArray(value) ? `member.${index + 1}` : name),
        )
      : [[path.join('.'), String(value)]];
  const headers = { host: new URL(url).host, 'content-type': 'application/x-www-form-urlencoded' };
  const body = new URLSearchParams(flatten(input)).toString();
  return { method: 'POST', path: '/', query: {}, headers, body };
}

const sha256 = (text: string) => createHash('sha256').update(text).digest('hex');

function queryString(query: Record<string, string>): string {
  const names = Object.keys(query).sort();
  return names.map((name) => `${name}=${encodeURIComponent(query[name] ?? '')}`).join('&');
}

export function sign(request: PlainRequest, key: Credentials, how: Signing = {}): PlainRequest {
  const { place = 'header', ageSeconds = 0, algorithm = 'AWS4-HMAC-SHA256' } = how;
  const time = new Date(Date.now() - ageSeconds * 1_000).toISOString().replace(/[-:]|\.\d+/g, '');
  const scope = Object.values({
    date: time.slice(0, 8),
    region: 'us-east-1',
    service: 'sqs',
    terminator: 'aws4_request',
    ...how.scope,
  });
  const credential = [key.accessKeyId, ...scope].join('/');
  const headers: Record<string, string> = {
    ...request.headers,
    ...(place === 'header' && { 'x-amz-date': time }),
  };
  const names = Object.keys(headers)
    .filter((name) => name !== how.unsigned)
    .sort();
  const query = {
    ...request.query,
    ...(place === 'URL' && {
      'X-Amz-Algorithm': algorithm,
      'X-Amz-Credential': credential,
      'X-Amz-Date': time,
      'X-Amz-SignedHeaders': names.join(';'),
    }),
  };
  const canonical = [
    request.method,
    request.path,
    queryString(query),
    names.map((name) => `${name}:${headers[name]}\n`).join(''),
    names.join(';'),
    how.payload ?? sha256(request.body),
  ].join('\n');
  const signature = [...scope, [algorithm, time, scope.join('/'), sha256(canonical)].join('\n')]
    .reduce(
      (secret, text) => createHmac('sha256', secret).update(text).digest(),
      Buffer.from(`AWS4${key.secretAccessKey}`),
    )
    .toString('hex');
  const authorization = `${algorithm} Credential=${credential}, SignedHeaders=${names.join(';')}, Signature=${signature}`;
  return place === 'header'
    ? { ...request, headers: { ...headers, authorization } }
    : { ...request, query: { ...query, 'X-Amz-Signature': signature } };
}

export function submit(url: string, { method, path, query, headers, body }: PlainRequest) {
  const { hostname, port } = new URL(url);
  const target = [path, queryString(query)].filter(Boolean).join('?');
  const sent = { ...headers, 'content-length': Buffer.byteLength(body) };
  return sendOnOwnConnection({ hostname, port, method, path: target, headers: sent }, body);
}

export function basicAuthorization({ accessKeyId, secretAccessKey }: Credentials) {
  return { authorization: `Basic ${btoa(`${accessKeyId}:${secretAccessKey}`)}` };
}
