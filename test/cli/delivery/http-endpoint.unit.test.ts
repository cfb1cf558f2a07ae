import { expect, it } from 'vitest';
import { HttpEndpoint } from '../../../src/cli/delivery/http-endpoint.ts';
import { startEndpoint } from './deliveries.ts';

it.each([
  [':token@', `Basic ${btoa(':token')}`],
  ['token@', `Basic ${btoa('token:')}`],
  ['', undefined],
])('logs in with what the URL has before its host: "%s"', async (login, authorization) => {
  const { url, requests } = await startEndpoint();
  const endpoint = new HttpEndpoint(new URL(url.replace('//', `//${login}`)), []);
  await endpoint.post({ id: '1', headers: {}, body: 'a', signal: new AbortController().signal });
  expect(requests.map(({ headers }) => headers.authorization)).toEqual([authorization]);
});
