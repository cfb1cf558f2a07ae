import { expect, it } from 'vitest';
import { parseAddress } from '../../src/cli/copy/address.ts';

const accountId = '123456789012';

it.each([
  ['https://sqs.eu-west-1.amazonaws.com', '', 'eu-west-1'],
  ['https://sqs-fips.us-gov-west-1.amazonaws.com', '', 'us-gov-west-1'],
  ['https://eu-west-1.queue.amazonaws.com', '', 'eu-west-1'],
  ['https://queue.amazonaws.com', '', 'us-east-1'],
  ['https://vpce-1a2b.sqs.eu-north-1.vpce.amazonaws.com', '', 'eu-north-1'],
  ['http://localhost:4566', '/queue/eu-west-2', 'eu-west-2'],
  ['http://proxy/sqs', '', undefined],
  ['http://proxy/queue', '', undefined],
])('reads the account and region of a queue at %s%s', (url, path, region) => {
  for (const suffix of ['', '/', '//', '?a=b', '#a']) {
    expect(parseAddress(`${url}${path}/${accountId}/q.fifo${suffix}`)).toEqual({
      url,
      region,
      accountId,
      queueName: 'q.fifo',
    });
  }
});

it.each([
  ['HTTP://Host:80/', { url: 'http://host' }],
  ['http://host/queue/', { url: 'http://host/queue' }],
  ['http://host/queue/q', { url: 'http://host', queueName: 'q' }],
  [`http://host/${accountId}`, { url: 'http://host', accountId }],
])('reads %s', (url, address) => {
  expect(parseAddress(url)).toEqual(address);
});

it.each([
  'http://host/12345678901/q',
  `http://host/${accountId}/orders*`,
  'https://sqs.eu-west-1.amazonaws.com/orders',
])('does not take %s for an endpoint with all its queues', (url) => {
  expect(() => parseAddress(url)).toThrow('is not a queue URL');
});
