import { expect, it } from 'vitest';
import { runCli } from '../../support/command.ts';
import { openSession } from '../../support/sessions.ts';
import { useTwoDatabases } from '../../support/two-databases.ts';
import { bodiesIn, createTopic, staging } from './staged-calls.ts';

const { main, second, create, move, endMoves } = useTwoDatabases();

it('reaches a queue in another database through its forwarding queue', async () => {
  const queue = 'forwarded.fifo';
  await create(queue);
  const TRUNKLINE_DATABASES = `main=${main.url} second=${second.url}`;
  await runCli(['queues', 'forward', queue, '--from', 'second'], { TRUNKLINE_DATABASES });
  const topic = await createTopic(second.pool, queue);
  await second.pool.query(`${staging(queue, '1')} ${staging(topic, '2')} ${staging(queue, '3')}`);
  await expect.poll(() => bodiesIn(main.pool, queue)).toEqual(['1', '2', '3']);
});

it('follows a queue that moves away or arrives between the call and the commit', async () => {
  const queue = 'moved.fifo';
  await create(queue);
  const session = await openSession(main);
  await main.pool.query(staging(queue, '1'));

  await session.query(`begin; ${staging(queue, '2')}`);
  await move(queue, 'second');
  await session.query('commit');
  await endMoves(main);
  await expect.poll(() => bodiesIn(second.pool, queue)).toEqual(['1', '2']);
  const moving = 'select from trunkline.queues where num_nonnulls(moves_from, detour_id) > 0';
  await expect.poll(async () => (await second.pool.query(moving)).rowCount).toBe(0);

  await session.query(`begin; ${staging(queue, '3')}`);
  await move(queue, 'main');
  await session.query('commit');
  await expect.poll(() => bodiesIn(main.pool, queue)).toEqual(['1', '2', '3']);
});
