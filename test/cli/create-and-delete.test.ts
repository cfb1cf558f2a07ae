import { expect, it } from 'vitest';
import { commandsFor } from '../support/command.ts';
import { useDatabase } from '../support/database.ts';

const database = useDatabase();
const { runJson, runText } = commandsFor(database);

async function findQueue(name: string): Promise<unknown[]> {
  const query = 'select is_fifo from trunkline.queues where name = $1';
  return (await database.pool.query(query, [name])).rows;
}

it.each([
  ['orders', false],
  ['orders.fifo', true],
])('creates %s once, and deletes it only when that is confirmed', async (queueName, isFifo) => {
  expect(await runText(['create', queueName])).toBe(`Created the queue ${queueName}.\n`);
  expect(await runJson(['create', queueName])).toEqual({ queueName, isNew: false });
  expect(await runText(['delete', queueName], { exitCode: 1 })).toContain('add --yes');
  expect(await findQueue(queueName)).toEqual([{ is_fifo: isFifo }]);
  expect(await runJson(['delete', queueName, '--yes'])).toEqual({ queueName });
  expect(await findQueue(queueName)).toEqual([]);
});

it('explains an invalid name and a missing queue', async () => {
  expect(await runText(['create', 'a:b'], { exitCode: 1 })).toContain('alphanumeric');
  expect(await runText(['delete', 'absent', '--yes'], { exitCode: 1 })).toContain('does not exist');
});

it("leaves the library's advice out of a command's error", async () => {
  const text = await runText(['send', 'absent', 'body'], { exitCode: 1 });
  expect(text).toContain('There is no queue named absent');
  expect(text).not.toContain('createQueue');
});
