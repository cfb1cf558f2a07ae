import { expect, it } from 'vitest';
import { useCluster } from '../../engine/routing/cluster.ts';
import { runCli } from '../../support/command.ts';
import { applyText } from './apply-text.ts';

const cluster = useCluster();
const { create, sql, take, settle } = cluster;
const apply = (text: string, isDryRun = false) => applyText(text, cluster.environment(), isDryRun);

it('previews a redrive policy whose queue is in another database as a real run applies it', async () => {
  await create('failed', 'b');
  await create('orders', 'c');
  const orders =
    'orders: { attributes: { RedrivePolicy: { deadLetterTargetArn: failed, maxReceiveCount: 1 } } }';
  const closed = 'failed: { attributes: { RedriveAllowPolicy: { redrivePermission: denyAll } } }';
  await expect(apply(`queues: { ${orders}, ${closed} }`, true)).rejects.toThrow('permission');
  const preview = await apply(`queues: { ${orders} }`, true);
  expect(await sql('c', 'select name from trunkline.queues')).toEqual([{ name: 'orders' }]);
  expect(await apply(`queues: { ${orders} }`)).toEqual(preview);
});

it('subscribes a queue to a topic in another database, ready for the next publish', async () => {
  await create('billing', 'b');
  await sql('c', `select trunkline.create_topic('events')`);
  const file =
    'topics: { events: { subscriptions: { billing: { attributes: { RawMessageDelivery: true } } } } }';
  const preview = await apply(file, true);
  expect(await sql('c', 'select name from trunkline.queues')).toEqual([]);
  expect(await apply(file)).toEqual(preview);
  await sql('c', `select trunkline.publish('events', 'placed')`);
  await settle();
  expect(await take('b', 'billing')).toEqual(['placed']);
});

it("warns about a dead-letter queue's retention in another database", async () => {
  await create('brief', 'b');
  await sql(
    'b',
    `select trunkline.set_queue_attributes('brief', '{"MessageRetentionPeriod": 60}')`,
  );
  await create('patient', 'c');
  const file = `queues:
  brief: { attributes: { MessageRetentionPeriod: 60 } }
  patient: { attributes: { RedrivePolicy: { deadLetterTargetArn: brief, maxReceiveCount: 1 } } }`;
  for (const isDryRun of [true, false]) {
    expect((await apply(file, isDryRun))[0]).toMatch(/^Warning: .* brief .*\(60 s\).* patient/);
  }
});

it('skips a topic that an unreachable database might have', async () => {
  cluster.setDown('c');
  expect(await apply('topics: { unknown: {} }')).toEqual([
    'Skipped the topic unknown, because a database is unreachable.',
  ]);
});

it("keeps an operator's limit after the queue has moved", async () => {
  const file = 'queues: { mail: { limits: { maxInFlight: 10 } } }';
  await create('mail', 'b');
  await apply(file);
  await sql('b', `select trunkline.set_queue_limits('mail', 2)`);
  const moved = await runCli(['queues', 'move', 'mail', '--to', 'c'], cluster.environment());
  expect(moved.exitCode).toBe(0);
  expect(await apply(file)).toEqual([
    expect.stringContaining('set to 2 outside the file, and stays'),
  ]);
  expect(await sql('c', `select max_in_flight from trunkline.queues where name = 'mail'`)).toEqual([
    { max_in_flight: 2 },
  ]);
});
