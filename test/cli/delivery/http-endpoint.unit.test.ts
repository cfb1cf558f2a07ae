import https from 'node:https';
import { connect } from 'node:tls';
import { expect, it, onTestFinished, vi } from 'vitest';
import { HttpEndpoint } from '../../../src/cli/delivery/http-endpoint.ts';
import { UnavailableError } from '../../../src/cli/delivery/target.ts';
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

it('takes a TLS connection that fails at once for an outage', async () => {
  const url = new URL((await startEndpoint()).url.replace('http:', 'https:'));
  // Binding to a port that is in use fails before the request gets its socket, as a missing route does.
  const port = Number(url.port);
  const options = { host: '127.0.0.1', port, localAddress: '127.0.0.1', localPort: port };
  const spy = vi.spyOn(https.Agent.prototype, 'createConnection');
  spy.mockImplementation(() => connect(options));
  onTestFinished(() => spy.mockRestore());
  const post = { id: '1', headers: {}, body: 'a', signal: new AbortController().signal };
  const error = await new HttpEndpoint(url, []).post(post).catch((thrown) => thrown);
  expect(error).toBeInstanceOf(UnavailableError);
  expect(error.message).toMatch(/^Cannot connect.*EADDRINUSE/);
});
