import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { rootKey } from '../../access/access-keys.ts';
import { callerOf } from '../../admin/console/console-port.ts';
import { startServerProcess, useCompiledServer } from '../../support/compiled-server.ts';
import { useDatabase } from '../../support/database.ts';
import { sendJson } from '../../support/protocol-requests.ts';
import { createQueue, send } from '../../support/sql-api-calls.ts';
import { requireDefined } from '../../support/values.ts';

const database = useDatabase();
const { pool } = database;
const compiled = useCompiledServer();

const [info, warn] = [30, 40];
const origin = { requestId: expect.any(String), sourceIp: '127.0.0.1' };

async function start(environment: Record<string, string>) {
  const server = await startServerProcess(compiled, {
    DATABASE_URL: database.url,
    LOG_LEVEL: 'info',
    TRUNKLINE_ADMIN_PORT: '0',
    ...environment,
  });
  const linesWith = (pattern: RegExp) =>
    server
      .output()
      .split('\n')
      .filter((line) => line.startsWith('{') && pattern.test(line))
      .map((line) => JSON.parse(line));
  return { server, linesWith };
}

const withRootKey = {
  TRUNKLINE_ROOT_ACCESS_KEY_ID: rootKey.accessKeyId,
  TRUNKLINE_ROOT_SECRET_ACCESS_KEY: rootKey.secretAccessKey,
};

it('logs each action that changes a queue, and no other', async () => {
  const { server, linesWith } = await start({});
  const QueueUrl = `${server.url}/000000000000/audited`;
  const changes = {
    CreateQueue: { QueueName: 'audited' },
    SetQueueAttributes: { QueueUrl, Attributes: { DelaySeconds: '1' } },
    TagQueue: { QueueUrl, Tags: { team: 'shop' } },
    UntagQueue: { QueueUrl, TagKeys: ['team'] },
    AddPermission: { QueueUrl, Label: 'a', AWSAccountIds: ['111111111111'], Actions: ['*'] },
    RemovePermission: { QueueUrl, Label: 'a' },
    PurgeQueue: { QueueUrl },
    DeleteQueue: { QueueUrl },
  };
  for (const [action, input] of Object.entries({ ListQueues: {}, ...changes })) {
    expect(await sendJson(server.url, action, input)).toMatchObject({ status: 200 });
  }
  await server.kill('SIGTERM');
  expect(linesWith(/A queue was changed/)).toMatchObject(
    Object.keys(changes).map((action) => ({
      ...origin,
      level: info,
      accountId: '000000000000',
      action,
    })),
  );
});

it('logs ten denials a second as warnings, and counts the rest', async () => {
  const { server, linesWith } = await start(withRootKey);
  const deny = () => sendJson(server.url, 'ListQueues');
  let count = 0;
  // The count is logged by the first denial of a later second.
  while (linesWith(/Too many requests were denied/).length === 0 && count < 1_000) {
    await Promise.all(Array.from({ length: 100 }, deny));
    await sleep(1_000);
    await deny();
    count += 101;
  }
  await server.kill('SIGTERM');
  const lines = linesWith(/denied/);
  expect(lines[0]).toMatchObject({ ...origin, level: warn, code: 'MissingAuthenticationToken' });
  const index = lines.findIndex(({ omitted }) => omitted > 0);
  expect(index).toBeGreaterThanOrEqual(10);
  expect(lines.length).toBeLessThan(count);
});

it('logs who pauses, searches or repairs a queue in the console, but no search text', async () => {
  const { server, linesWith } = await start(withRootKey);
  await expect.poll(server.output).toContain('The console is at');
  const call = callerOf(requireDefined(/health checks are at (\S+)\./.exec(server.output())?.[1]));
  const [queue, to] = [await createQueue(pool), await createQueue(pool)];
  for (const body of ['first', 'second', 'confidential 1', 'confidential 2']) {
    await send(pool, queue, body);
  }
  const headers = {
    authorization: `Basic ${btoa(`${rootKey.accessKeyId}:${rootKey.secretAccessKey}`)}`,
  };
  const act = async (path: string, body?: object) => {
    const answer = await call(`queues/${queue}/${path}`, { headers, body });
    expect([path, answer.status]).toEqual([path, 200]);
    return answer.body;
  };
  const { rows } = await pool.query('select id::text from trunkline.messages order by messages.id');
  await act('pause', {});
  await act('resume', {});
  await act('pause-group', { messageGroupId: 'confidential' });
  await act('resume-group', { messageGroupId: 'confidential' });
  await act('messages?text=confidential');
  await act('messages.ndjson?text=confidential');
  await act('messages/delete', { ids: [rows[0].id] });
  await act('messages/move', { ids: [rows[1].id], to });
  await act('messages/redrive', { filter: { text: 'confidential 1' }, to, isDryRun: false });
  await act('messages/discard', { filter: { text: 'confidential 2' }, isDryRun: false });
  await server.kill('SIGTERM');

  const by = {
    ...origin,
    level: info,
    accessKeyId: rootKey.accessKeyId,
    accountId: '000000000000',
  };
  expect(linesWith(/A queue was|group was|messages were/)).toMatchObject(
    [
      { msg: 'A queue was paused.' },
      { msg: 'A queue was resumed.' },
      { msg: 'A message group was paused.' },
      { msg: 'A message group was resumed.' },
      { msg: 'A queue was searched.', filters: ['text'] },
      { msg: 'A queue was searched.', filters: ['text'] },
      { msg: 'Selected messages were deleted.' },
      { msg: 'Selected messages were moved.', to },
      { msg: 'Matching messages were redriven.', to, done: 1 },
      { msg: 'Matching messages were discarded.', done: 1 },
    ].map((line) => ({ ...by, queue, ...line })),
  );
  expect(server.output()).not.toContain('confidential');
});
