import { createHmac, randomUUID } from 'node:crypto';
import type { ServerResponse } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { createCertificate, writeCertificate } from '../../support/certificates.ts';
import { runCli } from '../../support/command.ts';
import { useDatabase } from '../../support/database.ts';
import { numbers, queuesOf, startEndpoint, useDeliveries } from './deliveries.ts';
import { useRuns } from './runs.ts';

const { database, trunkline, fill, stored, emptied, start } = useDeliveries();
const run = useRuns(database);
const second = useDatabase();

it('posts each message as it was sent, with its headers and a signature for each secret', async () => {
  await fill('plain', ['grüße 🙂']);
  const { messageId } = await trunkline.sendMessage({
    queueName: 'plain',
    messageBody: '{ "id": 1.0 }',
    messageGroupId: '"a",%0d%0a:\\',
    messageAttributes: { note: { dataType: 'String', stringValue: 'ü\r\nX-Other: 1' } },
  });
  const { url, requests } = await startEndpoint();
  const keys = [Buffer.alloc(32, 7), Buffer.alloc(24, 8)];
  start(['push', 'plain', '--url', `${url.replace('//', '//shop:p%40ss@')}/jobs?a=1`], {
    TRUNKLINE_PUSH_SECRET: keys.map((key) => `whsec_${key.toString('base64')}`).join(' '),
  });
  await emptied('plain');

  const [text, json] = requests.toSorted((a, b) => (a.body < b.body ? -1 : 1));
  expect(text).toMatchObject({
    body: 'grüße 🙂',
    headers: { 'content-type': 'text/plain; charset=utf-8' },
  });
  expect(text?.headers).not.toHaveProperty('trunkline-group-id');
  const signed = `${messageId}.${json?.headers['webhook-timestamp']}.{ "id": 1.0 }`;
  expect(json).toMatchObject({
    url: '/jobs?a=1',
    body: '{ "id": 1.0 }',
    headers: {
      authorization: `Basic ${btoa('shop:p@ss')}`,
      'content-type': 'application/json',
      'trunkline-queue': 'plain',
      'trunkline-message-id': messageId,
      'trunkline-receive-count': '1',
      'trunkline-group-id': '"a",%0d%0a:\\',
      'webhook-id': messageId,
      'webhook-signature': keys
        .map((key) => `v1,${createHmac('sha256', key).update(signed).digest('base64')}`)
        .join(' '),
    },
  });
  const attributes = Buffer.from(String(json?.headers['trunkline-attributes']), 'base64');
  expect(JSON.parse(attributes.toString())).toEqual({
    note: { DataType: 'String', StringValue: 'ü\r\nX-Other: 1' },
  });
});

it('stores why a request failed, as text and without the secrets of the URL', async () => {
  const path = '/hooks/token-in-path?key=token%2Bin-query';
  const responses: Record<string, (response: ServerResponse) => unknown> = {
    control: (response) => response.writeHead(500).end('a\r\nb\x1b[2J\0\u202e'),
    echo: (response) => response.writeHead(404).end(`No ${path}, token+in-query or hunter2`),
    endless: (response) => response.writeHead(500).write('x'.repeat(2_000_000)),
    redirect: (response) =>
      response.writeHead(307, { Location: '//me:token@host/elsewhere?token' }).end(),
    reset: (response) => response.destroy(),
    silent: () => {},
    slash: (response) => response.writeHead(308, { Location: '/hooks/token-in-path/' }).end(),
    unfinished: (response) => response.write('so far'),
  };
  const names = Object.keys(responses);
  await fill('failing', names, { maxReceiveCount: 1 });
  // The failures must not pause the queue before every request has started.
  const { url, requests } = await startEndpoint(async ({ body }, response) => {
    await expect.poll(() => requests.length).toBe(names.length);
    responses[body]?.(response);
  });
  const secretUrl = url.replace('//', '//shop:hunter2@') + path;
  const { output } = start(['push', 'failing', '--url', secretUrl, '--timeout', '2']);
  await emptied('failing');

  const timedOut =
    'The endpoint sent no complete response: The request timed out after 2 s (--timeout).';
  expect((await stored('dead-failing')).map(({ error }) => error)).toEqual([
    'The endpoint responded with 500: a b\\u001b[2J\\u0000\\u202e',
    'The endpoint responded with 404: No ***?key=***, *** or ***',
    `The endpoint responded with 500: ${'x'.repeat(500)}`,
    'The endpoint responded with 307: redirects are not followed, and this one leads to //host/elsewhere',
    'The endpoint sent no complete response: socket hang up',
    timedOut,
    'The endpoint responded with 308: redirects are not followed, and this one leads to ***/ (check the trailing slash of --url)',
    timedOut,
  ]);
  expect(requests).toHaveLength(names.length);
  expect(output()).not.toMatch(/token|hunter2|xxx|a b|key=/);
  expect(output()).toContain('The endpoint responded with 404.');
  expect(JSON.parse(output().split('\n')[0] ?? '')).toMatchObject({
    level: 30,
    queue: 'failing',
    msg: `Delivering messages to ${url}.`,
  });
});

it.each([
  ['message', 429],
  ['lambda', 200],
])('stores the body of a response, but does not log it: %s, %i', async (format, status) => {
  const queueName = `echoed-${format}`;
  await fill(queueName, ['a']);
  const { url } = await startEndpoint((_, response) =>
    response.writeHead(status, { 'Retry-After': 600 }).end('card 4242'),
  );
  const { output } = start(['push', queueName, '--url', url, '--format', format]);
  await expect
    .poll(() => stored(queueName))
    .toMatchObject([{ error: expect.stringContaining(`responded with ${status}: card 4242`) }]);
  await expect.poll(output).toContain(`responded with ${status}.`);
  expect(output()).not.toContain('card');
});

it('postpones a message for at least a second after Retry-After, without using an attempt', async () => {
  const bodies = ['429 0', '503 Thu, 01 Jan 2015 00:00:00 GMT'];
  await fill('throttled', bodies, { maxReceiveCount: 1 });
  const postsOf = (wanted: string) => requests.filter(({ body }) => body === wanted);
  const { url, requests } = await startEndpoint(({ body }, response) => {
    const status = postsOf(body).length === 1 ? Number(body.slice(0, 3)) : 204;
    response.writeHead(status, { 'Retry-After': body.slice(4) }).end();
  });
  run(['push', 'throttled', '--url', url]);
  await emptied('throttled');
  for (const [first, retry] of bodies.map(postsOf)) {
    expect(retry?.headers['trunkline-receive-count']).toBe('1');
    expect(Number(retry?.atMs) - Number(first?.atMs)).toBeGreaterThan(990);
  }
});

it('postpones after a bare 429, backs off after a 500, and does not reuse its connection', async () => {
  await fill('waiting', ['500']);
  const sockets = new Set<unknown>();
  const { url } = await startEndpoint(({ body }, response) => {
    sockets.add(response.socket);
    response.writeHead(Number(body)).end();
  });
  run(['push', 'waiting', '--url', url, '--concurrency', '1']);
  // The messages of one batch have no order, and the 429 must come second.
  await expect.poll(() => sockets.size).toBe(1);
  await database.pool.query(`select trunkline.send_message('waiting', '429')`);
  await expect
    .poll(() => stored('waiting'))
    .toMatchObject([
      { receives: 0, error: 'Postponed: The endpoint responded with 429.' },
      { error: 'The endpoint responded with 500.' },
    ]);
  expect(sockets.size).toBeGreaterThan(1);
  const { rows } = await database.pool.query(
    `select body from trunkline.queue_messages
    where queue_name = 'waiting' and body = '500' and visible_at >= sent_at + interval '15 seconds'`,
  );
  expect(rows).toHaveLength(1);
});

it('slows down for a run of 429s, but does not pause the messages behind it', async () => {
  await fill('tenants', [...Array(100).fill('throttled'), 'healthy']);
  const { url, requests } = await startEndpoint(({ body }, response) =>
    response.writeHead(body === 'healthy' ? 204 : 429, { 'Retry-After': '600' }).end(),
  );
  const { output } = run(['push', 'tenants', '--url', url]);
  await expect.poll(() => requests.length).toBe(101);
  expect(output()).not.toContain('paused');
  // Each of the ten slots rests nine times.
  expect(Number(requests.at(-1)?.atMs) - Number(requests[0]?.atMs)).toBeGreaterThan(850);
});

it('uses no attempt while it cannot connect, or does not trust the certificate', async () => {
  await fill('unreachable', numbers(20), { maxReceiveCount: 1 });
  const certificate = await createCertificate();
  const endpoint = await startEndpoint(undefined, certificate);
  const words = ['push', 'unreachable', '--url', endpoint.url];
  const distrustful = start(words);
  await expect.poll(distrustful.output).toMatch(/paused.*Cannot connect.*self.signed/);
  distrustful.child.kill('SIGTERM');
  expect(await distrustful.ended).toBe(0);

  await endpoint.close();
  const { certFile } = await writeCertificate(certificate);
  const { output } = start(words, { NODE_EXTRA_CA_CERTS: certFile });
  await expect.poll(output).toMatch(/paused.*Cannot connect.*ECONNREFUSED/);
  await endpoint.reopen();
  await emptied('unreachable');
  expect(endpoint.requests).toHaveLength(20);
  expect(output()).toContain('Delivery has resumed.');
});

it('probes with one message while a gateway fails, and leaves the backlog its attempts', async () => {
  await fill('deploy', numbers(100), { maxReceiveCount: 1 });
  let recoversAtMs: number | undefined;
  let inFlightAtProbe: number | undefined;
  const { url, requests } = await startEndpoint(async ({ atMs }, response) => {
    // The fourth request is the first probe, and the pause after it lasts half a second.
    recoversAtMs ??= requests.length === 4 ? atMs + 400 : undefined;
    const isUp = recoversAtMs !== undefined && atMs > recoversAtMs;
    if (isUp && inFlightAtProbe === undefined) {
      const { rowCount } = await database.pool.query(
        `select from trunkline.queue_messages where queue_name = 'deploy' and receive_count > 0`,
      );
      inFlightAtProbe = rowCount ?? 0;
    }
    response.writeHead(isUp ? 200 : 502).end();
  });
  run(['push', 'deploy', '--url', url, '--concurrency', '1']);
  await emptied('deploy');
  expect(await stored('dead-deploy')).toHaveLength(3);
  expect(inFlightAtProbe).toBe(1);
});

it('spares the probes that meet a failing gateway, unless others succeed', async () => {
  await fill('quiet', ['healthy', 'crash'], { maxReceiveCount: 3 });
  const { url, requests } = await startEndpoint(({ body }, response) =>
    response.writeHead(requests.length <= 6 || body === 'crash' ? 502 : 200).end(),
  );
  run(['push', 'quiet', '--url', url, '--concurrency', '1', '--backoff', '1']);
  await expect.poll(() => stored('quiet'), { timeout: 60_000 }).toHaveLength(1);
  await trunkline.sendMessage({ queueName: 'quiet', messageBody: 'later' });
  await emptied('quiet');
  expect(await stored('dead-quiet')).toMatchObject([{ body: 'crash' }]);
});

it('keeps the head of a FIFO group while a gateway responds with 504', async () => {
  await fill('gateway.fifo', ['a:1', 'a:2'], { maxReceiveCount: 4 });
  const { url, requests } = await startEndpoint((_, response) =>
    response.writeHead(requests.length <= 5 ? 504 : 200).end(),
  );
  run(['push', 'gateway.fifo', '--url', url, '--backoff', '1']);
  await emptied('gateway.fifo');
  expect(requests.slice(5).map(({ body }) => body)).toEqual(['a:1', 'a:2']);
});

it('spares a message whose first three attempts other processes have used', async () => {
  await fill('replicas', ['healthy'], { maxReceiveCount: 4 });
  for (let attempt = 0; attempt < 3; attempt += 1) {
    await trunkline.receiveMessages({ queueName: 'replicas', visibilityTimeout: 0 });
  }
  const { url, requests } = await startEndpoint((_, response) =>
    response.writeHead(requests.length === 1 ? 502 : 200).end(),
  );
  run(['push', 'replicas', '--url', url]);
  await emptied('replicas');
  expect(await stored('dead-replicas')).toEqual([]);
});

it('dead-letters a message that causes a 502 while others succeed', async () => {
  const queueName = 'crashing';
  await fill(queueName, ['bad'], { maxReceiveCount: 2 });
  const { url, requests } = await startEndpoint(async ({ body }, response) => {
    // Only a success after the first 502 rules out an outage, and a standard queue promises no order.
    if (requests.length === 1) {
      await trunkline.sendMessage({ queueName, messageBody: 'good' });
    }
    response.writeHead(body === 'bad' ? 502 : 200).end();
  });
  run(['push', queueName, '--url', url, '--concurrency', '1', '--backoff', '1']);
  await emptied(queueName);
  // A retry that overtakes the good message is postponed, and a later one fails.
  expect(requests.map(({ body }) => body).join()).toMatch(/^(bad,)+good,bad$/);
  expect(await stored('dead-crashing')).toMatchObject([{ body: 'bad' }]);
});

it('does not pause for the retries of messages that failed among healthy ones', async () => {
  const bodies = numbers(20).flatMap((number) => ['bad', number]);
  await fill('mixed', [...bodies, 'last'], { maxReceiveCount: 2 });
  const { url } = await startEndpoint(({ body }, response) =>
    response.writeHead(body === 'bad' ? 500 : 200).end(),
  );
  const { output } = run(['push', 'mixed', '--url', url, '--concurrency', '1', '--backoff', '1']);
  await emptied('mixed');
  expect(output()).not.toContain('paused');
});

it('gets past bad messages at the head of a queue', async () => {
  await fill('poisoned', [...Array(60).fill('bad'), ...numbers(20)], { maxReceiveCount: 1 });
  const { url, requests } = await startEndpoint(({ body }, response) =>
    response.writeHead(body === 'bad' ? 500 : 200).end(),
  );
  const { output } = run(['push', 'poisoned', '--url', url, '--concurrency', '1']);
  await emptied('poisoned');
  expect(requests).toHaveLength(80);
  expect(await stored('dead-poisoned')).toHaveLength(60);
  expect(output()).not.toContain('paused');
});

it('shares --concurrency among queues, even of several databases', async () => {
  const other = queuesOf(second);
  await fill('here', numbers(15));
  await other.fill('there', numbers(15));
  const endpoint = await startEndpoint((_, response) => sleep(30).then(() => response.end()));
  run(['push', 'here', 'there', '--url', endpoint.url, '--concurrency', '3'], {
    DATABASE_URL: '',
    TRUNKLINE_DATABASES: `main=${database.url} second=${second.url}`,
  });
  await emptied('here');
  await other.emptied('there');
  expect(endpoint.peak).toBe(3);
});

it('finishes the running requests on SIGTERM, and starts no others', async () => {
  await fill('stopped', numbers(5));
  const held: ServerResponse[] = [];
  const { url } = await startEndpoint((_, response) => held.push(response));
  const { child, output, ended } = start(['push', 'stopped', '--url', url, '--concurrency', '2']);
  await expect.poll(() => held.length).toBe(2);
  child.kill('SIGTERM');
  await expect.poll(output).toContain('Stopping');
  child.kill('SIGTERM');
  for (const response of held) {
    response.end();
  }
  expect(await ended).toBe(0);
  expect((await stored('stopped')).map(({ receives }) => receives)).toEqual([0, 0, 0]);
});

it('needs only the grant to receive, and says when that is missing', async () => {
  await fill('granted', ['1']);
  await fill('send-only', []);
  const role = `push_${randomUUID().slice(0, 8)}`;
  await database.pool.query(`create role ${role} login password 'secret';
    select trunkline.grant_queues('${role}', 'granted', '{receive}');
    select trunkline.grant_queues('${role}', 'send-only', '{send}')`);
  onTestFinished(async () => {
    await database.pool.query(`drop owned by ${role}; drop role ${role}`);
  });
  const login = Object.assign(new URL(database.url), { username: role, password: 'secret' });
  const environment = { DATABASE_URL: login.href };
  const { url } = await startEndpoint();
  const { output } = start(['push', 'granted', '--url', url], environment);
  await emptied('granted');
  expect(output().trim().split('\n')).toHaveLength(1);

  const { errors, exitCode } = await runCli(['push', 'send-only', '--url', url], environment);
  expect(exitCode).toBe(1);
  expect(errors).toMatch(/receive.*send-only/);
  expect(errors).not.toContain('unexpected');
});

it("posts Lambda's event, one call at a time, and holds back the group of a failed item", async () => {
  await fill('events.fifo', ['a:1', 'a:2', 'a:3', 'b:1']);
  await fill('more-events', numbers(15));
  const endpoint = await startEndpoint(async ({ body }, response) => {
    const batchItemFailures = recordsOf(body)
      .filter((each) => each.body === 'a:2' && each.attributes.ApproximateReceiveCount === '1')
      .map(({ messageId }) => ({ itemIdentifier: messageId }));
    await sleep(30);
    response.end(JSON.stringify(batchItemFailures.length > 0 ? { batchItemFailures } : null));
  });
  run([
    'push',
    'events.fifo',
    'more-events',
    '--url',
    endpoint.url,
    '--format',
    'lambda',
    '--backoff',
    '1',
  ]);
  await emptied('events.fifo');
  await emptied('more-events');

  const batchesOf = (queueName: string) =>
    endpoint.requests
      .map(({ body }) => recordsOf(body))
      .filter(([first]) => first?.eventSourceARN.endsWith(`:000000000000:${queueName}`))
      .map((records) => records.map(({ body }) => body));
  expect(batchesOf('events.fifo')).toEqual([
    ['a:1', 'a:2', 'a:3', 'b:1'],
    ['a:2', 'a:3'],
  ]);
  expect(batchesOf('more-events').map(({ length }) => length)).toEqual([10, 5]);
  expect(endpoint.peak).toBe(1);
});

it('fails the batch when a function reports an error with status 200', async () => {
  const cases = [
    ['header', 'null', 'The function failed.'],
    ['type', '{"errorType":"KeyError"}', 'The function failed.'],
    ['message', '{"errorMessage":"no"}', 'The function failed.'],
    ['timeout', 'Task timed out after 3.00 seconds', 'is not JSON'],
    ['unknown', '{"batchItemFailures":[{"itemIdentifier":"x"}]}', 'IDs of the batch'],
  ] as const;
  for (const [name, text] of cases) {
    await fill(name, [text, text], { maxReceiveCount: 1 });
  }
  const { url } = await startEndpoint(({ headers, body }, response) => {
    if (headers['trunkline-queue'] === 'header') {
      response.setHeader('X-Amz-Function-Error', 'Unhandled');
    }
    response.end(recordsOf(body)[0]?.body);
  });
  run(['push', ...cases.map(([name]) => name), '--url', url, '--format', 'lambda']);
  for (const [name, , problem] of cases) {
    await emptied(name);
    const failed = { error: expect.stringContaining(problem) };
    expect(await stored(`dead-${name}`), name).toMatchObject([failed, failed]);
  }
});

it('posts batches of --batch-size, and accepts an empty response', async () => {
  await fill('sized', numbers(30), { maxReceiveCount: 1 });
  const { url, requests } = await startEndpoint();
  run(['push', 'sized', '--url', url, '--format', 'lambda', '--batch-size', '12']);
  await emptied('sized');
  expect(requests.map(({ body }) => recordsOf(body).length)).toEqual([12, 12, 6]);
  expect(await stored('dead-sized')).toEqual([]);
});

it.each([
  ['emulator', '/2015-03-31/functions/function/invocations', 2],
  ['application', '/invocations', 0],
])("looks for a function's error only on the emulator's path: %s", async (name, path, dead) => {
  const bodies = ['{"errorType":"KeyError"}', 'Task timed out after 3.00 seconds', 'null'];
  await fill(name, bodies, { maxReceiveCount: 1 });
  const { url } = await startEndpoint(({ body }, response) => response.end(body));
  const { output } = run(['push', name, '--url', url + path]);
  await emptied(name);
  expect(await stored(`dead-${name}`)).toHaveLength(dead);
  expect(output().includes('add --format lambda')).toBe(name === 'emulator');
});

it.each([
  ['--timeout 60', true, 'can wait 540 s'],
  ['--format lambda --concurrency 2', true, 'can wait 900 s'],
  ['--timeout 60', false, undefined],
  ['--timeout 30', true, undefined],
  ['--timeout 3600 --concurrency 1', true, undefined],
])('warns if a signature can expire: %s, signed %s', async (options, isSigned, warning) => {
  const words = ['push', 'missing', '--url', 'http://127.0.0.1:9400', ...options.split(' ')];
  const secret = `whsec_${Buffer.alloc(32).toString('base64')}`;
  const { output, ended } = run(words, isSigned ? { TRUNKLINE_PUSH_SECRET: secret } : {});
  await ended;
  expect(output()).toContain('The queue missing does not exist.');
  expect(/can wait \d+ s/.exec(output())?.[0]).toBe(warning);
});

it("keeps an event within Lambda's 6 MB", async () => {
  // JSON doubles the size of each quote.
  await fill('large', Array(8).fill('"'.repeat(500_000)), { maxReceiveCount: 1 });
  const { url, requests } = await startEndpoint((_, response) => response.end('null'));
  run(['push', 'large', '--url', url, '--format', 'lambda']);
  await emptied('large');
  expect(requests.flatMap(({ body }) => recordsOf(body))).toHaveLength(8);
  expect(Math.max(...requests.map(({ body }) => body.length))).toBeLessThan(6 * 1024 * 1024);
});

it.each([
  ['missing --url http://127.0.0.1:9400', {}, 'The queue missing does not exist.'],
  ['jobs --url shop:hunter2@127.0.0.1', {}, '--url must be one URL'],
  ['jobs --url http://127.0.0.1:9400 --concurrency 0', {}, '--concurrency must be'],
  ['jobs --url http://127.0.0.1:9400 --timeout 1.5', {}, '--timeout must be'],
  ['jobs --url http://127.0.0.1:9400 --backoff 0', {}, '--backoff must be'],
  ['jobs --url http://127.0.0.1:9400 --batch-size 2', {}, 'requires --format lambda'],
  ['jobs --url http://127.0.0.1:9400', { TRUNKLINE_PUSH_SECRET: 'hunter2' }, 'PUSH_SECRET: must'],
])('refuses to push %s %o', async (words, settings, expected) => {
  const environment = { DATABASE_URL: database.url, ...settings };
  const { errors, exitCode } = await runCli(['push', ...words.split(' ')], environment);
  expect({ errors, exitCode }).toEqual({ errors: expect.stringContaining(expected), exitCode: 1 });
  expect(errors).not.toContain('hunter2');
});

interface LambdaRecord {
  messageId: string;
  body: string;
  eventSourceARN: string;
  attributes: Record<string, string>;
}

function recordsOf(event: string): LambdaRecord[] {
  return JSON.parse(event).Records;
}

it('does not say that a canceled message may be delivered again', async () => {
  await fill('canceled', []);
  const { messageId } = await trunkline.sendMessage({ queueName: 'canceled', messageBody: 'a' });
  const { url } = await startEndpoint(async (_, response) => {
    await database.pool.query(`select trunkline.cancel_messages('canceled', $1)`, [[messageId]]);
    response.end();
  });
  const { output } = start(['push', 'canceled', '--url', url]);
  await expect.poll(output).toContain(`Message ${messageId} is no longer held: it was canceled`);
  expect(output()).not.toContain('delivered again');
});
