import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { readSignature } from '../../../src/access/signature/read-signature.ts';
import { verifySignature } from '../../../src/access/signature/verify-signature.ts';
import { jsonClient, queryClient } from '../../support/clients.ts';
import { prerequisite } from '../../support/prerequisites.ts';
import { isRunnable, runWithAws } from '../../support/programs.ts';

/** What clients send over HTTP, with the hosts and paths that they sign. */

const verified: string[] = [];

async function verify(request: IncomingMessage): Promise<string> {
  const { method = '', url = '', rawHeaders } = request;
  const signable = { method, url, rawHeaders, body: await buffer(request) };
  const signature = readSignature(signable);
  if (signature === undefined) {
    return `${method} ${url} is not signed`;
  }
  try {
    const options = { secretAccessKey: 'test', now: new Date() };
    verifySignature(signable, signature, options);
    return `${method} ${url.replace(/\?.*/, '?')}`;
  } catch (error) {
    return String(error);
  }
}

const server = createServer(async (request, response) => {
  verified.push(await verify(request));
  const isJson = request.headers['content-type']?.includes('json');
  response.end(
    isJson
      ? '{}'
      : '<GetQueueAttributesResponse><GetQueueAttributesResult/></GetQueueAttributesResponse>',
  );
});
let port = 0;

beforeAll(async () => {
  await once(server.listen(0), 'listening');
  port = (server.address() as AddressInfo).port;
});
afterAll(() => {
  server.closeAllConnections();
  server.close();
});
beforeEach(() => {
  verified.length = 0;
});

const places = ['localhost', '127.0.0.1'].flatMap((host) =>
  ['', '/queues', '/a%20b/'].map((prefix) => ({ host, prefix })),
);

describe.each(places)('At $host with the path "$prefix"', ({ host, prefix }) => {
  it('the signatures of the SDK hold over both protocols', async () => {
    const endpoint = `http://${host}:${port}${prefix}`;
    const queue = { QueueUrl: `${endpoint}/000000000000/orders` };
    await jsonClient(endpoint).getQueueAttributes(queue);
    await queryClient(endpoint).getQueueAttributes(queue);
    expect(verified).toEqual(Array(2).fill(expect.stringMatching(/^POST \//)));
  });
});

const hasBoto3 = prerequisite('boto3', isRunnable('python3', '-c', 'import boto3'));

const program = `
import boto3, urllib.request
from botocore.auth import SigV4QueryAuth
from botocore.awsrequest import AWSRequest

sqs = boto3.client("sqs")
sqs.get_queue_attributes(QueueUrl=sqs.meta.endpoint_url + "/000000000000/orders")

credentials = boto3.Session().get_credentials()
parameters = {"Action": "ListQueues", "QueueNamePrefix": "a b+c/é"}
request = AWSRequest("GET", sqs.meta.endpoint_url, params=parameters)
SigV4QueryAuth(credentials, "sqs", "us-east-1", expires=60).add_auth(request)
urllib.request.urlopen(request.url).read()
`;

it.skipIf(!hasBoto3)('The signatures of boto3 hold', async () => {
  const { errors } = await runWithAws(`http://localhost:${port}/queues`, 'python3', [
    '-c',
    program,
  ]);
  expect(errors).toBe('');
  expect(verified).toEqual(['POST /queues', 'GET /queues?']);
});
