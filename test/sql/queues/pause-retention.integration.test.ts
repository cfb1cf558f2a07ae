import { randomUUID } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { Trunkline } from '../../../src/client/index.ts';
import { applyQueues } from '../../../src/entries/migrate/index.ts';
import { openConsole } from '../../admin/console/console-port.ts';
import { expireMessages } from '../../support/background-work.ts';
import { jsonClient } from '../../support/clients.ts';
import { runCli } from '../../support/command.ts';
import { useDatabase } from '../../support/database.ts';
import { useServer } from '../../support/server.ts';
import { openParty } from '../../support/sessions.ts';
import { call, createQueue, receive, send } from '../../support/sql-api-calls.ts';

/** An operator's pause raises SQS's default retention, and the last resume restores it. */

const database = useDatabase();
const server = useServer(database);
const { pool, url } = database;
const trunkline = new Trunkline(pool);
const day = 86_400;
const tenYears = 3_650;
const fourDays = { MessageRetentionPeriod: `${4 * day}` };

async function daysOf(queueName: string): Promise<number> {
  return Number((await trunkline.getQueueAttributes({ queueName })).MessageRetentionPeriod) / day;
}

const setDays = (queueName: string, days: number) =>
  trunkline.setQueueAttributes({ queueName, attributes: { MessageRetentionPeriod: days * day } });

async function sendOld(queueName: string, days: number): Promise<void> {
  const { message_id } = await send(pool, queueName, 'old', { message_group_id: 'acme' });
  await pool.query(
    `update trunkline.messages set sent_at = sent_at - $2 * interval '1 day' where message_id = $1`,
    [message_id, days],
  );
}

const pauses = {
  queue: (action: string, queue_name: string) => call(pool, `${action}_queue`, { queue_name }),
  group: (action: string, queue_name: string, message_group_id = 'acme') =>
    call(pool, `${action}_group`, { queue_name, message_group_id }),
};

describe.each(Object.entries(pauses))('A pause of a %s', (_kind, change) => {
  it('keeps a backlog for more than four days, also after the resume', async () => {
    const queue = randomUUID();
    await jsonClient(server.url).createQueue({ QueueName: queue });
    await change('pause', queue);
    await sendOld(queue, 5);
    await expireMessages(pool, 100);
    await change('resume', queue);
    expect(await daysOf(queue)).toBe(tenYears);
    expect(await receive(pool, queue)).toHaveLength(1);

    await call(pool, 'purge_queue', { queue_name: queue });
    await change('pause', queue);
    await change('resume', queue);
    expect(await daysOf(queue)).toBe(4);
  });

  it.for<[string, (queue: string) => Promise<unknown>, number]>([
    ['a message of three days', (queue) => sendOld(queue, 3), 4],
    ['a message that would expire within hours', (queue) => sendOld(queue, 3.9), tenYears],
    ['a reminder', (queue) => send(pool, queue, 'x', { delay_seconds: 30 * day }), tenYears],
    [
      'a long delay',
      (queueName) =>
        trunkline.setQueueAttributes({ queueName, attributes: { DelaySeconds: 5 * day } }),
      tenYears,
    ],
    ['a retention that was set meanwhile', (queue) => setDays(queue, 30), 30],
    ['ten years that were set meanwhile', (queue) => setDays(queue, tenYears), tenYears],
    [
      'a job that was deployed meanwhile',
      (queue) => applyQueues(url, { jobs: [trunkline.defineJob(queue, { handler() {} })] }),
      tenYears,
    ],
  ])('ends with the right retention for %s', async ([, meanwhile, days]) => {
    const queue = await createQueue(pool);
    await change('pause', queue);
    await meanwhile(queue);
    await change('resume', queue);
    expect(await daysOf(queue)).toBe(days);
  });

  it.for([1, 14, tenYears])('leaves a retention of %i days alone', async (days) => {
    const queue = await createQueue(pool, { MessageRetentionPeriod: days * day });
    for (const action of ['pause', 'resume']) {
      await change(action, queue);
      expect(await daysOf(queue)).toBe(days);
    }
  });

  it('is not undone by programs that declare the four days, or write back the ten years', async () => {
    const queueName = randomUUID();
    const file = { queues: { [queueName]: { attributes: { MessageRetentionPeriod: 4 * day } } } };
    await applyQueues(url, file);
    await change('pause', queueName);
    const sqs = jsonClient(server.url);
    await sqs.createQueue({ QueueName: queueName, Attributes: fourDays });
    await trunkline.createQueue({ queueName, attributes: { MessageRetentionPeriod: 4 * day } });
    for (const Attributes of [fourDays, { MessageRetentionPeriod: `${tenYears * day}` }]) {
      await sqs.setQueueAttributes({ QueueUrl: queueName, Attributes });
    }
    const notices: string[] = [];
    expect(await applyQueues(url, file, { log: (line) => notices.push(line) })).toEqual([]);
    expect(notices).toEqual([expect.stringMatching(/stays at 315360000 while .* is paused/)]);
    expect(await daysOf(queueName)).toBe(tenYears);
    await change('resume', queueName);
    expect(await daysOf(queueName)).toBe(4);
  });
});

it('restores the retention at the last resume, whatever handlers have paused', async () => {
  const queue = await createQueue(pool);
  await pool.query(`select trunkline._pause_group_for_consumer($1, 'down', 86400)`, [queue]);
  await pool.query(`select trunkline.pause_group($1, 'brief', 0)`, [queue]);
  expect(await daysOf(queue)).toBe(4);
  await pauses.group('pause', queue, 'a');
  await pauses.group('pause', queue, 'b');
  await pauses.queue('pause', queue);
  await pauses.group('resume', queue, 'a');
  await pauses.queue('resume', queue);
  expect(await daysOf(queue)).toBe(tenYears);
  await pauses.group('resume', queue, 'b');
  expect(await daysOf(queue)).toBe(4);
});

it('restores the retention after a pause has run out', async () => {
  const queue = await createQueue(pool);
  await pool.query(`select trunkline.pause_group($1, 'acme', 3600)`, [queue]);
  for (const [later, days] of [
    ['30 minutes', tenYears],
    ['2 hours', 4],
  ]) {
    await pool.query('select trunkline._reap_group_pauses(1000, now() + $1::interval)', [later]);
    expect(await daysOf(queue)).toBe(days);
  }
});

it.for(['group', 'queue'] as const)(
  'raises the retention again for a pause that waits for the last resume of a %s',
  async (kind) => {
    const queue_name = await createQueue(pool);
    await pauses[kind]('pause', queue_name);
    const [one, other] = [await openParty(database), await openParty(database)];
    await one.begin();
    const group = kind === 'group' && { message_group_id: 'acme' };
    await call(one.client, `resume_${kind}`, { queue_name, ...group });
    const waiting = call(other.client, 'pause_group', { queue_name, message_group_id: 'new' });
    await other.untilBlocked();
    await one.commit();
    await waiting;
    expect(await daysOf(queue_name)).toBe(tenYears);
  },
);

it('holds up no handler and no dead letter during the last resume', async () => {
  const [queue_name, source] = [await createQueue(pool), await createQueue(pool)];
  await trunkline.setQueueAttributes({
    queueName: source,
    attributes: { RedrivePolicy: { deadLetterTargetArn: queue_name, maxReceiveCount: 3 } },
  });
  await send(pool, source, 'poison');
  await pauses.group('pause', queue_name);
  const [resumer, handler] = [await openParty(database), await openParty(database)];
  await resumer.begin();
  await call(resumer.client, 'resume_group', { queue_name, message_group_id: 'acme' });

  await handler.begin();
  await handler.client.query(`set local lock_timeout = '1s'`);
  await handler.client.query(`select trunkline.pause_group($1, 'busy', 30)`, [queue_name]);
  await handler.client.query(
    `select trunkline.dead_letter_message($1, receipt_handle, 'bad') from trunkline.receive_message($1)`,
    [source],
  );
  await handler.commit();
  await resumer.commit();
  expect(await daysOf(queue_name)).toBe(4);
});

// PostgreSQL's lock table is small, and one statement can pause or resume every queue.
it.for([
  ['pause_queue($1)', false],
  ['pause_queue($1)', true],
  ['resume_queue($1)', true],
  [`pause_group($1, 'acme')`, false],
] as const)('takes no advisory lock for %s (already paused: %s)', async ([change, isPaused]) => {
  const queue = await createQueue(pool);
  if (isPaused) {
    await pauses.queue('pause', queue);
  }
  const open = await openParty(database);
  await open.begin();
  await open.client.query(`select trunkline.${change}`, [queue]);
  const { rows } = await open.client.query(
    `select from pg_locks where locktype = 'advisory' and pid = pg_backend_pid()`,
  );
  await open.commit();
  expect(rows).toEqual([]);
  expect(await daysOf(queue)).toBe(change.startsWith('pause') ? tenYears : 4);
});

it('refuses a pause whose snapshot is older than the last resume', async () => {
  const queue_name = await createQueue(pool);
  await pauses.group('pause', queue_name);
  const { client } = await openParty(database);
  await client.query('begin isolation level repeatable read; select');
  await pauses.group('resume', queue_name);
  await expect(
    call(client, 'pause_group', { queue_name, message_group_id: 'new' }),
  ).rejects.toMatchObject({ code: '40001' });
  await client.query('rollback');
});

it.for([
  ['commit', tenYears],
  ['rollback', 4],
] as const)(
  'keeps a raised retention, and blocks no group, until the %s of a pause',
  async ([end, days]) => {
    const queue_name = await createQueue(pool);
    await pauses.group('pause', queue_name, 'old');
    const open = await openParty(database);
    await open.begin();
    await call(open.client, 'pause_group', { queue_name, message_group_id: 'new' });

    await pauses.group('pause', queue_name, 'other');
    await pauses.group('resume', queue_name, 'other');
    await pauses.group('resume', queue_name, 'old');
    await jsonClient(server.url).setQueueAttributes({ QueueUrl: queue_name, Attributes: fourDays });
    expect(await daysOf(queue_name)).toBe(tenYears);

    await open[end]();
    await pool.query('select trunkline._reap_group_pauses(1000)');
    expect(await daysOf(queue_name)).toBe(days);
  },
);

it('says in the command what became of the retention', async () => {
  const queue = await createQueue(pool);
  const run = async (action: string, ...more: string[]) =>
    (await runCli([action, queue, ...more], { DATABASE_URL: url })).output;
  expect(await run('pause')).toContain('Retention was raised from four days to ten years.');
  expect(await run('pause', '--group', 'acme')).toContain('stays at ten years while');
  expect(await run('resume')).toContain('stays at ten years while');
  expect(await run('resume', '--group', 'acme')).toContain('Retention is back at four days.');
  await run('pause');
  await sendOld(queue, 5);
  expect(await run('resume')).toContain('stays at ten years, because four days could lose');
  await setDays(queue, 30);
  expect(await run('pause')).toContain('Retention keeps running');
  expect(await run('resume')).toBe(`Resumed ${queue}.\n`);
});

it('says so in the console too', async () => {
  const queueName = await createQueue(pool);
  const post = await openConsole(database);
  for (const [suffix, body] of [
    ['', {}],
    ['-group', { messageGroupId: 'acme' }],
  ] as const) {
    expect((await post(`queues/${queueName}/pause${suffix}`, { body })).body).toMatchObject({
      retentionNote: expect.stringContaining('raised'),
    });
    expect((await post(`queues/${queueName}/resume${suffix}`, { body })).body).toMatchObject({
      retentionNote: 'Retention is back at four days.',
    });
  }
  const body = { name: 'acme', queueNames: [queueName] };
  expect((await post('tenants/pause', { body })).body).toMatchObject({
    retentionNotes: [{ queueName, note: expect.stringContaining('raised') }],
  });
});
