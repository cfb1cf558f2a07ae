import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Pool } from 'pg';
import { expect, it, onTestFinished } from 'vitest';
import { applyQueuesFile } from '../../../src/admin/declared-queues/apply-queues-file.ts';
import { checkSchema } from '../../../src/admin/doctor/schema.ts';
import { examineOne, joinFindings } from '../../../src/admin/doctor/several-databases.ts';
import { readConfig } from '../../../src/config/config.ts';
import { Reconciler } from '../../../src/engine/routing/reconciler.ts';
import { perform } from '../../../src/engine/routing/steps.ts';
import { resolveConfig } from '../../../src/postgres/stores/resolve-config.ts';
import { startServer } from '../../../src/server/server.ts';
import { openSession } from '../../support/sessions.ts';
import { addressOf, arnOf, deadLettersTo, type Name, names, useCluster } from './cluster.ts';

const cluster = useCluster();
const { create, forward, move, set, send, take, sql, ok, setDown, maintain, settle } = cluster;

const numbers = (from: number, to: number) =>
  Array.from({ length: to - from + 1 }, (_, index) => `${from + index}`);
const fifoMessage = (body: string) => ({
  QueueUrl: 'q.fifo',
  MessageBody: body,
  MessageGroupId: 'g',
  MessageDeduplicationId: body,
});

async function doctor() {
  const config = await resolveConfig(readConfig(cluster.environment()), cluster.stores.a.url);
  const examinations = await Promise.all(
    names.map((name) => examineOne(name, { config, pool: cluster.stores[name].pool })),
  );
  const finding = joinFindings(examinations).find(({ about }) => about === 'routes');
  return `${finding?.level}: ${finding?.text}`;
}

/** Creates `k` in c, with the dead-letter queue `kd` in b. */
async function createPair(suffix = '', attributes = {}): Promise<void> {
  await create(`kd${suffix}`, 'b', attributes);
  await create(`k${suffix}`, 'c');
  await set(`k${suffix}`, deadLettersTo(`kd${suffix}`));
}

async function exhaust(home: Name, queue: string): Promise<void> {
  await sql(home, 'select trunkline.receive_message($1, 1000, 0)', queue);
  expect(await take(home, queue)).toEqual([]);
}

async function latestTask() {
  const { Results } = await ok('ListMessageMoveTasks', { SourceArn: arnOf('kd') });
  return (Results as object[])[0];
}

const requestMove = (queue: string, from: Name, to: Name) =>
  sql(
    from,
    'select trunkline._queue_to_move(id, $2) as columns from trunkline.queues where name = $1',
    queue,
    to,
  );

it.each(['SQL', 'HTTP'])('keeps a dead letter whose retention was raised by %s', async (entry) => {
  await createPair('', { MessageRetentionPeriod: '60' });
  const raised = { MessageRetentionPeriod: '1209600' };
  setDown('c');
  await (entry === 'SQL'
    ? sql('b', `select trunkline.set_queue_attributes('kd', $1)`, raised)
    : set('kd', raised));
  setDown();
  await send('c', 'k', ['old']);
  await cluster.age('k');
  await exhaust('c', 'k');
  expect(await doctor()).toMatch(/^problem: .*kd has an outdated forwarding queue in c/);
  await settle();
  expect(await take('b', 'kd')).toEqual(['old']);
  expect(await doctor()).toMatch(/^ok/);
  // The forwarding queue reports the attributes of its home.
  expect(await sql('c', `select trunkline.create_queue('kd', $1) as is_new`, raised)).toEqual([
    { is_new: false },
  ]);
});

it('lets the home decide what is a duplicate', async () => {
  await create('q.fifo', 'c');
  await forward('q.fifo', 'a');
  const sendTwice = async (body: string) => {
    await send('a', 'q.fifo', [body], 'one');
    await send('a', 'q.fifo', [body], 'other');
    await settle();
    return await take('c', 'q.fifo');
  };
  expect(await sendTwice('1')).toEqual(['1']);
  await sql(
    'c',
    `select trunkline.set_queue_attributes('q.fifo', '{"DeduplicationScope": "messageGroup"}')`,
  );
  expect(await sendTwice('2')).toEqual(['2', '2']);
});

it.each([
  ['q', 'b', true],
  ['q', 'a', true],
  ['q', 'a', false],
  ['q.fifo', 'b', true],
  ['q.fifo', 'b', false],
  ['q.fifo', 'a', false],
] as const)(
  'delivers an unconfirmed transfer once when %s moves to %s (stored: %s)',
  async (queue, to, isStored) => {
    await create(queue, 'c');
    await forward(queue, 'a');
    await send('a', queue, numbers(1, 3));
    cluster.faults.isCut = (text) => !isStored && text.includes('_store_transfer');
    await cluster.transferOnce('a', 'c');
    cluster.faults.isCut = () => false;
    await move(queue, to);
    await set(queue, { VisibilityTimeout: '31' });
    await settle();
    expect((await take(to, queue)).toSorted()).toEqual(numbers(1, 3));
  },
);

it.each(['direct', 'relayed as in 0.1.0'])(
  'keeps the order of a route that is %s',
  async (route) => {
    await create('q.fifo', 'c');
    await forward('q.fifo', 'a');
    await move('q.fifo', 'b');
    await settle();
    if (route !== 'direct') {
      await sql('a', `update trunkline.queues set forwards_to = 'c'`);
      await sql('c', 'update trunkline.queues set is_relay = true');
    }
    setDown('b');
    await send('a', 'q.fifo', numbers(1, 5));
    await maintain();
    await maintain();
    setDown();
    await set('q.fifo', { VisibilityTimeout: '31' });
    await send('a', 'q.fifo', numbers(6, 10));
    await cluster.transferOnce('a', 'b');
    await settle();
    expect(await take('b', 'q.fifo')).toEqual(numbers(1, 10));
    expect(await sql('a', 'select forwards_to from trunkline.queues')).toEqual([
      { forwards_to: 'b' },
    ]);
  },
);

it('keeps the order of dead letters whose source moves', async () => {
  await createPair('.fifo');
  await send('c', 'k.fifo', ['1']);
  await exhaust('c', 'k.fifo');
  await send('c', 'k.fifo', ['2']);
  await move('k.fifo', 'a');
  await cluster.transferOnce('c', 'a');
  await exhaust('a', 'k.fifo');
  await cluster.transferOnce('a', 'b');
  await settle();
  await exhaust('a', 'k.fifo');
  await settle();
  expect(await take('b', 'kd.fifo')).toEqual(['1', '2']);
});

it.each(['SQL', 'HTTP'])('reaches a dead-letter queue that was recreated by %s', async (entry) => {
  await createPair();
  await ok('DeleteQueue', { QueueUrl: 'kd' });
  if (entry === 'SQL') {
    await sql('b', `select trunkline.create_queue('kd')`);
    expect(await doctor()).toMatch(/^problem: .*kd has no forwarding queue in c/);
    await settle();
  } else {
    await create('kd', 'b');
  }
  await send('c', 'k', ['1']);
  await exhaust('c', 'k');
  await settle();
  expect(await take('b', 'kd')).toEqual(['1']);
});

it('runs a move task only when its queue has arrived', async () => {
  await createPair();
  await send('b', 'kd', numbers(1, 1_000));
  await ok('ListQueueTags', { QueueUrl: 'kd' });
  await move('kd', 'a');
  await expect(
    sql('b', `select trunkline.start_message_move_task('kd', 'k')`),
  ).rejects.toMatchObject({ code: 'TQ001' });
  await ok('StartMessageMoveTask', { SourceArn: arnOf('kd'), DestinationArn: arnOf('k') });
  await settle();
  expect(await latestTask()).toMatchObject({
    Status: 'COMPLETED',
    ApproximateNumberOfMessagesMoved: 1_000,
    ApproximateNumberOfMessagesToMove: 1_000,
  });
  expect(await take('c', 'k')).toHaveLength(1_000);
});

it.each([
  { source: 'exists', task: { Status: 'COMPLETED', ApproximateNumberOfMessagesMoved: 1 } },
  { source: 'is deleted', task: { Status: 'FAILED', ApproximateNumberOfMessagesMoved: 0 } },
])('redrives to a former source that $source', async ({ source, task }) => {
  await createPair();
  await create('other', 'b', deadLettersTo('kd'));
  await send('c', 'k', ['1']);
  await exhaust('c', 'k');
  await ok('DeleteQueue', { QueueUrl: 'k' });
  if (source === 'exists') {
    await create('k', 'c');
  }
  await settle();
  await sql('b', `select trunkline.start_message_move_task('kd')`);
  await settle();
  expect(await latestTask()).toMatchObject(task);
  expect(await (source === 'exists' ? take('c', 'k') : take('b', 'kd'))).toEqual(['1']);
});

/** In 0.1.0, the new home took a queue over first, and did not record its previous home. */
async function takeOverAsIn010(columns: unknown): Promise<void> {
  await sql('b', `select trunkline._take_over_queue($1, 'c')`, columns);
  await sql('b', `update trunkline.queues set previous_home = null where name = 'q'`);
}

it.each(['_move_queue_away', '_take_over_queue', 'the last step of 0.1.0'])(
  'responds with 503, and finishes the move, when the source fails before %s',
  async (step) => {
    await create('q', 'c');
    await send('c', 'q', ['1']);
    const [{ columns }] = await requestMove('q', 'c', 'b');
    if (step.startsWith('_')) {
      cluster.faults.isCut = (text) => text.includes(step);
      await cluster.reconcile();
      cluster.faults.isCut = () => false;
    } else {
      await takeOverAsIn010(columns);
    }
    await cluster.restart();
    setDown('c');
    const message = { QueueUrl: 'q', MessageBody: '2' };
    expect(await cluster.http('SendMessage', message)).toMatchObject({ status: 503 });
    await maintain();
    setDown();
    expect(await doctor()).toMatch(/^problem: .*q has an interrupted move from c to b/);
    await ok('SendMessage', message);
    await settle();
    expect((await take('b', 'q')).toSorted()).toEqual(['1', '2']);
  },
);

it('removes the forwarding queue of a queue that was deleted during an outage', async () => {
  await create('q', 'c');
  await forward('q', 'a');
  setDown('a');
  await ok('DeleteQueue', { QueueUrl: 'q' });
  setDown();
  expect(await doctor()).toMatch(/^problem: .*q has an orphaned forwarding queue in a/);
  await settle();
  await expect(send('a', 'q', ['1'])).rejects.toMatchObject({ code: 'TQ001' });
  expect(await cluster.everywhere('select name from trunkline.queues')).toEqual([]);
});

it('deletes all of a queue whose move was interrupted under 0.1.0', async () => {
  await create('q', 'c');
  const [{ columns }] = await requestMove('q', 'c', 'b');
  await takeOverAsIn010(columns);
  await ok('DeleteQueue', { QueueUrl: 'q' });
  await settle();
  expect(await cluster.everywhere('select name from trunkline.queues')).toEqual([]);
});

it('applies a file that names a dead-letter queue in another database', async () => {
  await create('kd', 'b');
  await create('k', 'c');
  const directory = await mkdtemp(join(tmpdir(), 'trunkline-test-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const path = join(directory, 'queues.json');
  const queues = {
    k: { attributes: deadLettersTo('kd') },
    kd: { attributes: { MessageRetentionPeriod: 600 } },
  };
  await writeFile(path, JSON.stringify({ queues }));
  const { url } = cluster.stores.a;
  await applyQueuesFile(path, await resolveConfig(readConfig(cluster.environment()), url), url, {
    log() {},
  });
  expect(await doctor()).toMatch(/^ok/);
  await send('c', 'k', ['1']);
  await exhaust('c', 'k');
  await settle();
  expect(await take('b', 'kd')).toEqual(['1']);
});

it('keeps waiting messages while their home is being restored', async () => {
  await create('q', 'c');
  await forward('q', 'a');
  await send('a', 'q', ['1']);
  const [{ row }] = await sql('c', 'delete from trunkline.queues returning queues::text as row');
  await settle();
  await expect(send('a', 'q', ['2'])).rejects.toMatchObject({ code: 'TQ001' });
  await sql('c', 'insert into trunkline.queues select ($1::trunkline.queues).*', row);
  await settle();
  expect(await take('c', 'q')).toEqual(['1']);
});

it.each([`trunkline.purge_queue('q')`, `trunkline.delete_queue('q'), trunkline.create_queue('q')`])(
  'discards only what was sent before %s',
  async (calls) => {
    await create('q', 'c');
    await forward('q', 'a');
    await send('a', 'q', ['before']);
    await cluster.age('q');
    await sql('c', `select ${calls}`);
    await send('a', 'q', ['after']);
    await settle();
    expect(await take('c', 'q')).toEqual(['after']);
  },
);

it('applies a change at the new home, although the server has cached the old one', async () => {
  await create('q', 'c');
  await ok('ListQueueTags', { QueueUrl: 'q' });
  await move('q', 'b');
  await ok('TagQueue', { QueueUrl: 'q', Tags: { team: 'one' } });
  expect(await sql('b', 'select tags from trunkline.queues')).toMatchObject([
    { tags: { team: 'one' } },
  ]);
  await expect(
    sql('c', `select trunkline.set_queue_attributes('q', '{"DelaySeconds": 1}')`),
  ).rejects.toMatchObject({
    code: 'TQ001',
    hint: expect.stringContaining('lives in the database b'),
  });
  await settle();
  await ok('ListQueueTags', { QueueUrl: 'q' });
  await move('q', 'a');
  await ok('DeleteQueue', { QueueUrl: 'q' });
  await settle();
  expect(await cluster.everywhere('select name from trunkline.queues')).toEqual([]);
});

it('lists the move tasks of the new home, although the server has cached the old one', async () => {
  await createPair();
  await ok('ListQueueTags', { QueueUrl: 'kd' });
  await move('kd', 'a');
  await sql('a', `select trunkline.start_message_move_task('kd')`);
  expect(await latestTask()).toMatchObject({ Status: 'RUNNING' });
});

it('ends the move of a queue whose name is also taken in an earlier database', async () => {
  await create('q', 'b');
  await send('b', 'q', ['1']);
  await move('q', 'c');
  await sql('a', `select trunkline.create_queue('q')`);
  await maintain();
  await maintain();
  await maintain();
  expect(await sql('c', 'select moves_from from trunkline.queues')).toEqual([{ moves_from: null }]);
  expect(await take('c', 'q')).toEqual(['1']);
});

it('names TRUNKLINE_DATABASES when a database is read-only', async () => {
  const { url } = cluster.stores.b;
  const pool = new Pool({ connectionString: url, options: '-c default_transaction_read_only=on' });
  onTestFinished(() => pool.end());
  const config = await resolveConfig(readConfig(cluster.environment()), url);
  expect(await checkSchema({ config, pool })).toMatchObject([
    { text: expect.stringContaining('TRUNKLINE_DATABASES') },
  ]);
});

it('keeps deduplication ids over chained moves, which do not wait for them to expire', async () => {
  await create('q.fifo', 'c');
  const first = await ok('SendMessage', fifoMessage('1'));
  await take('c', 'q.fifo');
  // More than one step copies, and they sort first.
  await sql(
    'c',
    `insert into trunkline.deduplications
    select id, '0-' || number, '', gen_random_uuid(), 0, now() + interval '5 minutes'
    from trunkline.queues, generate_series(1, 10000) as number`,
  );
  for (const home of ['b', 'c'] as const) {
    await move('q.fifo', home);
    await settle();
    expect(await ok('SendMessage', fifoMessage('1'))).toEqual(first);
  }
  expect(await take('c', 'q.fifo')).toEqual([]);
});

it('ends no move before a transaction that sent to the old home', async () => {
  await create('q.fifo', 'c');
  const session = await openSession(cluster.stores.c);
  await session.query('begin');
  await session.query(
    `select trunkline.send_message('q.fifo', '1', message_group_id => 'g', message_deduplication_id => '1')`,
  );
  await move('q.fifo', 'b');
  await maintain();
  await session.query('commit');
  await ok('SendMessage', fifoMessage('2'));
  await settle();
  expect(await take('b', 'q.fifo')).toEqual(['1', '2']);
});

it('ends the move of a FIFO queue that has skipped an expired message', async () => {
  await create('q.fifo', 'c', { MessageRetentionPeriod: '3600' });
  await sql('c', `select trunkline.set_archive_retention('q.fifo', 600)`);
  await send('c', 'q.fifo', ['expired']);
  await cluster.age('q.fifo');
  await send('c', 'q.fifo', ['1', '2']);
  await sql(
    'c',
    `select trunkline.delete_message('q.fifo', receipt_handle) from trunkline.receive_message('q.fifo')`,
  );
  await move('q.fifo', 'b');
  await settle();
  expect(await take('b', 'q.fifo')).toEqual(['2']);
  await sql(
    'c',
    `select trunkline.replay_messages('q.fifo', array_agg(message_id)) from trunkline.archived_messages`,
  );
  await settle();
  expect(await take('b', 'q.fifo')).toEqual(['expired', '1']);
});

it.each(['q', 'q.fifo'])('ignores obsolete steps of a slow server for %s', async (queue) => {
  const { databases } = cluster;
  const address = addressOf(queue);
  await create(queue, 'c');
  await forward(queue, 'a');
  await send('a', queue, ['1']);
  const performed: Parameters<typeof perform>[2][] = [];
  for (const [from, to] of [
    ['c', 'b'],
    ['b', 'c'],
    ['c', 'b'],
  ] as const) {
    await requestMove(queue, from, to);
    const advance = async () => {
      const { steps } = await new Reconciler(databases).read(address);
      await cluster.runServices();
      performed.push(...steps);
      for (const step of performed.toReversed()) {
        await perform(databases, address, step).catch((error) => expect(error.code).toBe('TQ001'));
      }
      return steps;
    };
    while ((await advance()).length > 0) {
      const homes = await cluster.everywhere(
        'select from trunkline.queues where forwards_to is null',
      );
      expect(homes.length).toBeLessThan(2);
    }
  }
  await settle();
  expect(await take('b', queue)).toEqual(['1']);
});

it('shows an unreconciled queue in the health check and a metric, until the server has repaired it', async () => {
  await create('q', 'c');
  const config = readConfig({ ...cluster.environment(), TRUNKLINE_ADMIN_PORT: '0' });
  const server = await startServer(config, cluster.stores.a.url);
  onTestFinished(() => server.close());
  const health = async () => await (await fetch(`${server.url}/health`)).text();
  const metric = async () =>
    (await server.monitored.collectServerMetrics()).find(
      ({ name }) => name === 'trunkline_unreconciled_queues',
    )?.values[0]?.value;
  setDown('b');
  await requestMove('q', 'c', 'b');
  await expect.poll(metric).toBe(1);
  await expect.poll(health).toContain('not reconciled across databases: 1');
  setDown();
  await expect
    .poll(() => sql('b', 'select forwards_to, moves_from from trunkline.queues'))
    .toEqual([{ forwards_to: null, moves_from: null }]);
  await expect.poll(metric).toBe(0);
  expect(await health()).not.toContain('reconciled');
});

it('finds a moved queue while its cached former home is down', async () => {
  await create('q', 'c');
  await ok('ListQueueTags', { QueueUrl: 'q' });
  await move('q', 'b');
  await settle();
  setDown('c');
  await expect
    .poll(() => cluster.http('SendMessage', { QueueUrl: 'q', MessageBody: '1' }))
    .toMatchObject({ status: 200 });
  expect(await take('b', 'q')).toEqual(['1']);
});

it('does not switch to a duplicate name while the cached home is down', async () => {
  await create('twin', 'b');
  await cluster.databases.findQueue(addressOf('twin'));
  await sql('c', `select trunkline.create_queue('twin')`);
  setDown('b');
  await expect(cluster.databases.findQueue(addressOf('twin'))).rejects.toThrow('ECONNRESET');
});
