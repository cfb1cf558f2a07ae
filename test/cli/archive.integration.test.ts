import { expect, it } from 'vitest';
import { runCli } from '../support/command.ts';
import { useDatabaseProxy } from '../support/database-proxy.ts';
import { receive } from '../support/sql-api-calls.ts';
import { useTwoDatabases } from '../support/two-databases.ts';

const { main, second, create, move, endMoves } = useTwoDatabases();
const proxy = useDatabaseProxy(main);

const environment = () => ({ TRUNKLINE_DATABASES: `main=${main.url} second=${second.url}` });
const run = (command: string, ...words: string[]) =>
  runCli([command, 'orders.fifo', ...words], environment());

const sendAndDiscard = `
  select count(*) from trunkline.discard_messages('orders.fifo', array(
    select (trunkline.send_message_batch(
      'orders.fifo', array_agg('order ' || n), null, null, array_agg('g'::text), array_agg(gen_random_uuid()::text)
    )).message_id
    from generate_series(1, $1::integer) as n
  ))`;

it('configures, searches and replays the archive of a queue that has moved', {
  timeout: 300_000,
}, async () => {
  await create('orders.fifo');
  expect((await run('archive', '--retention', '7')).errors).toContain('with a unit');
  expect((await run('archive', '--retention', '7d')).output).toContain('Retention: 7d');
  await main.pool.query(sendAndDiscard, [3]);
  await move('orders.fifo', 'second');
  await endMoves();
  await expect
    .poll(async () => (await second.pool.query('select from trunkline.queues')).rowCount)
    .toBe(1);
  await second.pool.query(sendAndDiscard, [1_500]);

  expect((await run('archive', '--retention', 'off')).errors).toContain('--yes');
  expect((await run('archive')).output).toMatch(/Messages: +1500\n.*main has 3 more/s);
  expect((await run('peek', '--state', 'archived', '--search', '1234')).output).toMatch(
    /archived at.*\n.*discarded.*order 1234\n$/,
  );
  for (const command of ['peek', 'replay']) {
    expect
      .soft((await run(command, '--state', 'expired')).errors)
      .toMatch(/^Not searched: 3 .* main/);
  }
  expect.soft((await run('peek', '--search', '1234')).errors).toContain('--state archived');
  expect((await run('replay', '--search', 'order', '--yes')).output).toBe(
    '1,500 messages replayed.\n',
  );
  const { rows } = await second.pool.query(
    'select body from trunkline.queue_messages order by sequence_number',
  );
  expect(rows).toEqual(
    Array.from({ length: 1_500 }, (_, index) => ({ body: `order ${index + 1}` })),
  );
  expect(await receive(second.pool, 'orders.fifo')).toMatchObject([{ body: 'order 1' }]);

  expect((await run('archive', '--retention', 'off', '--yes')).output).toContain('is off');
  await expect
    .poll(async () => (await main.pool.query('select from trunkline.archived_messages')).rowCount)
    .toBe(0);
});

it('fails an erasure that cannot reach the archive which a dead-letter queue has left behind', async () => {
  await create('dead');
  await main.pool.query(`
    select trunkline.set_archive_retention('dead', 3600);
    select trunkline.discard_messages('dead', array[trunkline.send('dead', 'ada')])`);
  await move('dead', 'second');
  await endMoves();
  await second.pool.query(`select trunkline.create_queue('mails', $1::json)`, [
    { RedrivePolicy: { deadLetterTargetArn: 'dead', maxReceiveCount: 1 } },
  ]);
  expect(await runCli(['erase', 'mails', '--search', 'ada', '--yes'], environment())).toMatchObject(
    {
      exitCode: 1,
      errors: expect.stringContaining('the archive of dead in the database main'),
    },
  );
  await main.pool.query(`
    select trunkline.erase_messages(
      'dead', array(select message_id from trunkline.archived_messages where queue_name = 'dead')
    )`);
  expect(await runCli(['erase', 'mails', '--search', 'ada', '--yes'], environment())).toMatchObject(
    { exitCode: 0 },
  );
});

it('fails an erasure while a database that may have an old archive is down', async () => {
  await second.pool.query(`
    select trunkline.create_queue('letters');
    select trunkline.send('letters', 'ada')`);
  const erase = () =>
    runCli(['erase', 'letters', '--search', 'ada', '--yes'], {
      TRUNKLINE_DATABASES: `main=${proxy.url} second=${second.url}`,
    });
  proxy.refuse(true);
  expect(await erase()).toMatchObject({
    exitCode: 1,
    output: '1 message erased.\n',
    errors: expect.stringContaining('the database main, which is unavailable'),
  });
  proxy.refuse(false);
  expect(await erase()).toMatchObject({ exitCode: 0 });
});
