import { describe, expect, it } from 'vitest';
import { element, send, sendJson, useQueue } from '../../support/protocol-requests.ts';

const server = useQueue();

const form = 'application/x-www-form-urlencoded';
const json = 'application/x-amz-json-1.0';
const jsonBody = (prefix: string) => JSON.stringify({ QueueNamePrefix: prefix });
/** Text of a message that looks like a form when a JSON body is read as one. */
const misleading = 'q&Action=CreateQueue&QueueName=made-by-mistake';

interface Case {
  method?: string;
  type?: string;
  target?: string;
  query?: string;
  body?: string;
  /** The protocol of the answer, and of an error in its place. */
  is: 'JSON' | 'Query' | 'none';
}

const list = 'ListQueues';
const action = 'Action=ListQueues&QueueNamePrefix=q';
const prefix = jsonBody('q');

/** Each with ListQueues, wherever the action stands. */
const cases: Case[] = [
  // A form with an action is the Query protocol's, whatever the target.
  { type: form, body: action, is: 'Query' },
  { type: form, body: action, target: list, is: 'Query' },
  { type: `${form}; charset=utf-8`, body: action, target: 'CreateQueue', is: 'Query' },
  { type: form, body: `QueueNamePrefix=q&Action=${list}`, target: list, is: 'Query' },
  { type: form, query: action, target: list, is: 'Query' },
  { type: form, query: 'Action=CreateQueue', body: action, target: list, is: 'Query' },
  // curl names a form as the type of whatever it is given.
  { type: form, body: prefix, target: list, is: 'JSON' },
  { type: form, body: jsonBody(misleading), target: list, is: 'JSON' },
  { type: form, body: ` \n${jsonBody(misleading)}`, target: list, is: 'JSON' },
  { type: form, body: '', target: list, is: 'JSON' },
  { type: form, body: 'QueueNamePrefix=q', is: 'none' },
  { type: form, body: prefix, is: 'none' },
  // A JSON body is the JSON protocol's, whatever else is there.
  { type: json, body: prefix, target: list, is: 'JSON' },
  { type: 'Application/JSON; charset=utf-8', body: prefix, target: list, is: 'JSON' },
  { type: json, body: prefix, target: list, query: 'Action=CreateQueue', is: 'JSON' },
  { type: json, body: prefix, is: 'JSON' },
  { type: json, body: prefix, query: action, is: 'JSON' },
  // Without a content type the body may be either.
  { body: action, is: 'Query' },
  { body: action, target: list, is: 'Query' },
  { body: prefix, target: list, is: 'JSON' },
  { body: jsonBody(misleading), target: list, is: 'JSON' },
  { target: list, is: 'JSON' },
  { query: action, is: 'Query' },
  { query: action, target: list, is: 'Query' },
  { body: prefix, is: 'none' },
  { is: 'none' },
  // Other types of a body are not read as a form.
  { type: 'text/plain', body: prefix, target: list, is: 'JSON' },
  { type: 'text/plain', body: action, is: 'none' },
  // A GET has no body, so its content type says nothing.
  { method: 'GET', query: action, is: 'Query' },
  { method: 'GET', query: action, target: list, is: 'Query' },
  { method: 'GET', query: action, target: list, type: json, is: 'Query' },
  { method: 'GET', query: action, type: json, is: 'Query' },
  { method: 'GET', query: 'QueueNamePrefix=q', target: list, is: 'JSON' },
  { method: 'GET', target: list, is: 'JSON' },
  { method: 'GET', target: list, type: json, is: 'JSON' },
  { method: 'GET', target: list, type: form, is: 'JSON' },
  { method: 'GET', query: 'QueueNamePrefix=q', is: 'none' },
  { method: 'GET', is: 'none' },
];

const titled = cases.map((sent): [string, Case['is'], Case] => {
  const { method = 'POST', type, target, query, body } = sent;
  const parts = [
    type && `type ${type}`,
    target && 'a target',
    query && `query string ${query}`,
    body && `body ${body}`,
  ];
  return [`${method} with ${parts.filter(Boolean).join(', ') || 'nothing'}`, sent.is, sent];
});

/** Sends a case, with another name for the action if that is given. */
function sendCase({ method = 'POST', type, target, query, body }: Case, name = list) {
  const rename = (text: string) => text.replaceAll(list, name);
  return send(`${server.url}/${query === undefined ? '' : `?${rename(query)}`}`, {
    method,
    headers: {
      ...(type !== undefined && { 'content-type': type }),
      ...(target !== undefined && { 'x-amz-target': `AmazonSQS.${rename(target)}` }),
    },
    // Bytes, since for a text fetch() would add a content type.
    ...(body !== undefined && { body: Buffer.from(rename(body)) }),
  });
}

/** By the form of the answer. */
function protocolOf(body: string): Case['is'] {
  if (body === '<UnknownOperationException/>') {
    return 'none';
  }
  return body.startsWith('{') ? 'JSON' : 'Query';
}

describe('The protocol of a request', () => {
  it.each(titled)('recognises the protocol of %s: %s', async (_title, _is, sent) => {
    const { status, body } = await sendCase(sent);
    expect(protocolOf(body)).toBe(sent.is);
    const isComplete = sent.is === 'Query' || (sent.is === 'JSON' && sent.target !== undefined);
    expect(status).toBe(sent.is === 'none' ? 404 : isComplete ? 200 : 400);
    const listed = await sendJson(server.url, 'ListQueues', { QueueNamePrefix: 'made-by-mistake' });
    expect(listed.body).toBe('{}');
  });

  it.each(titled.filter(([, is]) => is !== 'none'))(
    'answers errors of %s in the protocol: %s',
    async (_title, _is, sent) => {
      const { status, headers, body } = await sendCase(sent, 'NoAction');
      expect([status, protocolOf(body)]).toEqual([400, sent.is]);
      expect(
        sent.is === 'JSON' ? headers.get('x-amzn-query-error') : element(body, 'Code'),
      ).toMatch(/^InvalidAction/);
    },
  );

  it.each([
    [form, 'Query'],
    [json, 'JSON'],
    [undefined, 'JSON'],
  ])(
    'answers a body that is too large and of the type %s in the protocol: %s',
    async (type, is) => {
      const { status, body } = await send(server.url, {
        method: 'POST',
        headers: { 'x-amz-target': 'AmazonSQS.ListQueues', ...(type && { 'content-type': type }) },
        body: Buffer.alloc(8 * 1024 * 1024, 'Action=ListQueues&'),
      });
      expect([status, protocolOf(body)]).toEqual([413, is]);
    },
  );

  it('answers a request with too many parameters in the Query protocol', async () => {
    const { status, body } = await send(server.url, {
      method: 'POST',
      headers: { 'x-amz-target': 'AmazonSQS.ListQueues', 'content-type': form },
      body: `Action=ListQueues${'&a=b'.repeat(10_000)}`,
    });
    expect([status, element(body, 'Code')]).toEqual([400, 'MalformedInput']);
  });
});

describe('A browser', () => {
  const accept = 'text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8';
  const text = /^Trunkline: Amazon SQS on PostgreSQL\. .*web console.*README\.md.*\n$/;

  it.each([
    ['/', 200],
    ['', 200],
    ['/?a=b', 200],
    ['/000000000000/queue', 404],
    ['/favicon.ico', 404],
  ])('explains itself to a browser at %s, with status %i', async (path, expected) => {
    const { status, headers, body } = await send(`${server.url}${path}`, { headers: { accept } });
    expect([status, headers.get('content-type')]).toEqual([expected, 'text/plain; charset=utf-8']);
    expect(headers.get('x-content-type-options')).toBe('nosniff');
    expect(body).toMatch(text);
  });

  it('answers a browser that names an action as AWS does', async () => {
    const { status, body } = await send(`${server.url}/?${action}`, { headers: { accept } });
    expect([status, protocolOf(body)]).toEqual([200, 'Query']);
    const refused = await send(`${server.url}/?Action=NoAction`, { headers: { accept } });
    expect([refused.status, protocolOf(refused.body)]).toEqual([400, 'Query']);
  });

  it.each([
    ['GET', '*/*'],
    ['GET', 'application/json'],
    ['POST', accept],
  ])(
    'takes only a GET that accepts HTML for a browser, not %s and %s',
    async (method, accepted) => {
      const { status, body } = await send(server.url, { method, headers: { accept: accepted } });
      expect([status, body]).toEqual([404, '<UnknownOperationException/>']);
    },
  );
});
