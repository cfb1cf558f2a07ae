import { randomUUID } from 'node:crypto';
import { expect, it } from 'vitest';
import { commandsFor } from '../support/command.ts';
import { useDatabase } from '../support/database.ts';
import { openSession } from '../support/sessions.ts';
import { createQueue, receiveOne, send } from '../support/sql-api-calls.ts';

const database = useDatabase();
const { pool } = database;
const { run, runJson } = commandsFor(database);

it.each([
  ['--id ID', (id: string) => ['--id', id]],
  ['ID --id', (id: string) => [id, '--id']],
])('cancels a running message with %s', async (_, words) => {
  const queue = await createQueue(pool);
  const { message_id: id } = await send(pool, queue, 'a');
  await receiveOne(pool, queue);
  expect(await runJson(['cancel', queue, ...words(id)])).toEqual({ canceled: true });
  expect(await runJson(['cancel', queue, ...words(id)])).toEqual({ canceled: false });
});

it('points to --id only if an unmatched key is a UUID', async () => {
  const queue = await createQueue(pool);
  const { message_id: id } = await send(pool, queue, 'a');
  expect(await run(['cancel', queue, id])).toEqual({
    output: 'No message is waiting with this key.\n',
    errors: expect.stringContaining(`trunkline cancel ${queue} --id ${id}`),
    exitCode: 0,
  });
  expect(await runJson(['peek', queue])).toHaveLength(1);
  expect(await runJson(['cancel', queue, 'order-7'])).toEqual({ canceled: false });
  const key = randomUUID();
  await runJson(['send', queue, 'b', '--key', key]);
  expect(await runJson(['cancel', queue, key])).toEqual({ canceled: true });
});

it('fails for a locked message, and without exactly one key or ID', async () => {
  const queue = await createQueue(pool);
  const { message_id: id } = await send(pool, queue, 'a');
  for (const words of [[], ['--id'], ['key', '--id', id]]) {
    expect(await run(['cancel', queue, ...words])).toMatchObject({
      errors: expect.stringContaining('one key, or one message ID'),
      exitCode: 1,
    });
  }
  const session = await openSession(database);
  await session.query('begin');
  await session.query('select from trunkline.messages where message_id = $1 for update', [id]);
  expect(await run(['cancel', queue, '--id', id])).toMatchObject({
    errors: expect.stringContaining('locked'),
    exitCode: 1,
  });
});
