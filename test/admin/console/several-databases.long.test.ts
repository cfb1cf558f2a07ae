import { expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { openConsole } from './console-port.ts';
import { bodiesIn } from './schedules.ts';

const main = useDatabase();
const second = useDatabase();

function open() {
  const settings = { directUrl: undefined, takesNewQueues: true, queuePatterns: [] };
  return openConsole(main, {
    databases: [
      { ...settings, name: 'main', url: main.url },
      { ...settings, name: 'second', url: second.url },
    ],
  });
}

it('tells apart schedules of the same name in two databases', async () => {
  for (const [name, { pool }] of Object.entries({ main, second })) {
    await pool.query(`
      select trunkline.create_queue('${name}');
      select trunkline.create_schedule('nightly', queue_name => '${name}', message_body => 'run', cron => '0 0 * * *')`);
  }
  const call = await open();
  await call('schedules/send', { body: { name: 'nightly', database: 'second' } });
  expect(await bodiesIn(second.pool, 'second')).toEqual(['run']);
  await call('schedules/delete', { body: { name: 'nightly' } });
  expect((await call('schedules')).body.schedules).toMatchObject([{ database: 'second' }]);
});

it("shows the backlog of a subscriber in another database than the topic's", async () => {
  await second.pool.query(
    `select trunkline.create_queue('far'); select trunkline.send_message('far', 'waiting')`,
  );
  const call = await open();
  const { body: topic } = await call('actions/CreateTopic', { body: { Name: 'events' } });
  const Endpoint = 'arn:aws:sqs:us-east-1:000000000000:far';
  await call('actions/Subscribe', { body: { ...topic, Protocol: 'sqs', Endpoint } });
  expect((await call('topics/details?name=events')).body.subscriptions).toMatchObject([
    { status: 'active', backlog: { visible: 1 } },
  ]);
});

it('creates a schedule for a queue in another database', async () => {
  await second.pool.query(`select trunkline.create_queue('remote')`);
  const call = await open();
  const body = { name: 'remote', queueName: 'remote', cron: '@daily', messageBody: 'run' };
  expect((await call('schedules/create', { body })).status).toBe(200);
  expect((await call('schedules?prefix=remote')).body.schedules).toMatchObject([
    { database: 'main' },
  ]);
  await second.pool.query(
    `select trunkline.create_schedule('taken', queue_name => 'remote', message_body => 'run', cron => '@daily')`,
  );
  expect((await call('schedules/create', { body: { ...body, name: 'taken' } })).status).toBe(400);
});

it('pauses a tenant and follows a message in both databases', async () => {
  await main.pool.query(`select trunkline.create_queue('here')`);
  await second.pool.query(`select trunkline.create_queue('there')`);
  const { rows } = await second.pool.query(`select * from trunkline.send_message('there', 'far')`);
  const call = await open();
  await call('tenants/pause', { body: { name: 'acme', queueNames: ['here', 'there'] } });
  expect((await call('tenants/paused')).body.tenants).toMatchObject([
    { name: 'acme', queueCount: 2 },
  ]);
  expect((await call(`messages/${rows[0].message_id}/details`)).body.stored).toMatchObject({
    queueName: 'there',
    message: { body: 'far' },
  });
  expect((await call('workers')).body.workers).toEqual([]);
});
