import { expect, it } from 'vitest';
import { startServerProcess, useCompiledServer } from '../support/compiled-server.ts';
import { useDatabase } from '../support/database.ts';
import { nameDeadLetterQueue, storedIn, storeReceived, totalsOf } from '../support/dead-letters.ts';
import * as fifo from '../support/fifo-calls.ts';
import { untilStatementsWait } from '../support/locks.ts';
import { startTask, taskOf } from '../support/move-tasks.ts';
import { openParty } from '../support/sessions.ts';
import * as standard from '../support/standard-calls.ts';

const database = useDatabase();
const compiled = useCompiledServer();
const { pool } = database;

it.each([
  {
    kind: 'standard',
    create: () => standard.createQueue(pool),
    send: (queueId: string, bodies: readonly string[]) => standard.send(pool, queueId, bodies),
  },
  {
    kind: 'FIFO',
    create: () => fifo.createFifoQueue(pool),
    send: (queueId: string, bodies: readonly string[]) =>
      fifo.sendAll(
        pool,
        queueId,
        bodies.map((body) => ({ group: `${Number(body) % 100}`, deduplicationId: body })),
      ),
  },
])(
  'another server goes on with a move task of a $kind queue when one is killed in the middle',
  async ({ create, send }) => {
    const [origin, dead] = [await create(), await create()];
    await nameDeadLetterQueue(pool, origin, dead, 1);
    const bodies = Array.from({ length: 2_500 }, (_, index) => `${index}`);
    await send(dead, bodies);

    // Stops the second run after it has moved messages, and before it has counted them.
    const party = await openParty(database);
    await party.begin();
    await party.client.query('select pg_advisory_xact_lock(2)');
    await pool.query(
      `create or replace function stop_move() returns trigger language plpgsql
        as 'begin perform pg_advisory_xact_lock(2); return new; end';
      create or replace trigger stop before update on trunkline.message_move_progress
        for each row when (old.moved > 0) execute function stop_move()`,
    );
    const environment = { DATABASE_URL: database.url };
    const killed = await startServerProcess(compiled, environment);
    await startTask(pool, dead, { destination: origin });
    await untilStatementsWait(pool, '_run_message_move_task');
    expect((await taskOf(pool, dead)).moved).toBeGreaterThan(0);
    const other = await startServerProcess(compiled, environment);
    await killed.kill('SIGKILL');
    await party.rollback();

    await expect
      .poll(async () => (await taskOf(pool, dead)).status, { timeout: 30_000, interval: 250 })
      .toBe('COMPLETED');
    expect((await taskOf(pool, dead)).moved).toBe(2_500);
    const moved = (await storedIn(pool, origin)).map(({ body }) => body);
    expect(moved.toSorted()).toEqual(bodies.toSorted());
    expect(await storedIn(pool, dead)).toEqual([]);
    expect(await totalsOf(pool, dead)).toEqual({ added: 2_500, removed: 2_500 });
    expect(await totalsOf(pool, origin)).toEqual({ added: 2_500, removed: 0 });
    await other.kill('SIGTERM');
    expect(other.output()).not.toMatch(/failed/);
  },
);

it('another server goes on with exhausted messages when one is killed in the middle', async () => {
  const [source, dead] = [await fifo.createFifoQueue(pool), await fifo.createFifoQueue(pool)];
  await nameDeadLetterQueue(pool, source, dead, 1);
  await storeReceived(pool, source, 4_000, 10);
  expect(await fifo.receive(pool, source)).toEqual([]);

  // Stops a run after it has moved messages, and before it has said that there are more.
  const party = await openParty(database);
  await party.begin();
  await party.client.query('select pg_advisory_xact_lock(1)');
  await pool.query(
    `create function stop() returns trigger language plpgsql
      as 'begin perform pg_advisory_xact_lock(1); return new; end';
    create trigger stop before insert on trunkline.unfinished_receives for each row execute function stop()`,
  );
  const environment = { DATABASE_URL: database.url };
  const killed = await startServerProcess(compiled, environment);
  await untilStatementsWait(pool, 'finish receives');
  const other = await startServerProcess(compiled, environment);
  await killed.kill('SIGKILL');
  await party.rollback();

  await expect
    .poll(async () => (await storedIn(pool, source)).length, { timeout: 30_000, interval: 250 })
    .toBe(0);
  const moved = (await storedIn(pool, dead)).map(({ body }) => Number(body.split(' ')[1]));
  const inOrder = Array.from({ length: 4_000 }, (_, number) => number);
  const byGroup = (numbers: number[]) => numbers.toSorted((one, two) => (one % 10) - (two % 10));
  expect(byGroup(moved)).toEqual(byGroup(inOrder));
  expect(await totalsOf(pool, source)).toEqual({ added: 4_000, removed: 4_000 });
  expect(await totalsOf(pool, dead)).toEqual({ added: 4_000, removed: 0 });
  await other.kill('SIGTERM');
  expect(other.output()).not.toMatch(/failed/);
});
