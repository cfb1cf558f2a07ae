import { expect, it } from 'vitest';
import { sendMethod, useQueue } from '../../support/protocol-requests.ts';

const server = useQueue();

async function listQueues(headers: Record<string, string>): Promise<number> {
  const form = { 'content-type': 'application/x-www-form-urlencoded', ...headers };
  const { status } = await sendMethod(server.url, 'POST', form, 'Action=ListQueues');
  return status;
}

it.each([
  { 'sec-fetch-site': 'cross-site' },
  // Another port of the same machine.
  { 'sec-fetch-site': 'same-site', origin: 'http://127.0.0.1:3000' },
  { origin: 'https://example.com' },
  { origin: 'null' },
])('refuses what a page of another site sends without a signature: %j', async (headers) => {
  expect(await listQueues(headers)).toBe(403);
});

it('accepts what programs and pages of the same origin send', async () => {
  expect(await listQueues({})).toBe(200);
  expect(await listQueues({ 'sec-fetch-site': 'none' })).toBe(200);
  expect(await listQueues({ 'sec-fetch-site': 'same-origin' })).toBe(200);
  expect(await listQueues({ origin: new URL(server.url).origin })).toBe(200);
});
