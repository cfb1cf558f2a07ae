/** Mounts the console of an installed package in each framework, and prints the names of those in which it works. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createRequire } from 'node:module';

const [name, databaseUrl, repository] = process.argv.slice(2);
const { createConsole } = await import(`${name}/console`);
// The frameworks are not in the project, where the console could use them in place of its own.
const require = createRequire(`${repository}/`);
const express = require('express');
const fastify = require('fastify');

const path = '/admin/jobs';
const handler = createConsole({ databaseUrl, path, authorize: (request) => request.user });
const userOf = ({ headers }) => headers.cookie && { name: headers.cookie, mayChange: true };

async function listenWithExpress(...parsers) {
  const app = express();
  app.use(...parsers, (request, _response, next) => {
    request.user = userOf(request);
    next();
  });
  app.use(path, handler);
  const server = app.listen(0, '127.0.0.1');
  await once(server, 'listening');
  return server;
}

async function listenWithFastify() {
  const app = fastify();
  app.addHook('onRequest', async (request) => {
    request.user = userOf(request);
  });
  app.all(`${path}*`, handler);
  await app.listen({ host: '127.0.0.1', port: 0 });
  return app.server;
}

const servers = {
  express: await listenWithExpress(),
  'express with parsers': await listenWithExpress(express.json(), express.urlencoded()),
  fastify: await listenWithFastify(),
};

for (const [framework, server] of Object.entries(servers)) {
  const origin = `http://127.0.0.1:${server.address().port}`;
  const get = (url) => fetch(origin + url, { headers: { cookie: 'ann' } });
  const post = (route, body, type = 'application/json') =>
    fetch(`${origin}${path}/api/${route}`, {
      method: 'POST',
      headers: { cookie: 'ann', ...(body && { 'content-type': type }) },
      body,
    });

  assert.equal((await fetch(origin + path)).status, 401);
  const [, script] = /src="(.+?)"/.exec(await (await get(path)).text());
  assert.match(await (await get(new URL(script, origin + path).pathname)).text(), /trunkline-root/);

  const queue = `${name}-${framework.replaceAll(' ', '-')}`;
  assert.equal((await post('actions/CreateQueue', `{"QueueName":"${queue}"}`)).status, 200);
  const message = JSON.stringify({ QueueUrl: queue, MessageBody: 'Grüße' });
  assert.equal((await post('actions/SendMessage', message)).status, 200);
  const form = 'application/x-www-form-urlencoded';
  assert.equal((await post('actions/PurgeQueue', `QueueUrl=${queue}`, form)).ok, false);
  assert.equal((await post(`queues/${queue}/pause`)).status, 200);
  const download = await get(`${path}/api/queues/${queue}/messages.ndjson`);
  assert.equal((await download.json()).MessageBody, 'Grüße');
  assert.match(await (await get(`${path}/api/queues/${queue}/events`)).text(), /"actor":"ann"/);
  for (const route of ['queues', 'health', 'schedules', 'topics', 'openapi.json']) {
    assert.equal((await get(`${path}/api/${route}`)).status, 200);
  }

  process.stdout.write(`${framework}\n`);
  server.close().closeAllConnections();
}
await handler.close();
