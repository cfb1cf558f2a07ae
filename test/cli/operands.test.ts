import { expect, it } from 'vitest';
import { commandsFor } from '../support/command.ts';
import { useDatabase } from '../support/database.ts';
import { createQueue } from '../support/sql-api-calls.ts';

const database = useDatabase();
const { pool } = database;
const { run, runJson, runText } = commandsFor(database);

async function bodiesOf(queue: string): Promise<string[]> {
  return (await runJson(['peek', queue])).map(({ body }: { body: string }) => body);
}

it('takes the words after -- as operands, whatever they look like', async () => {
  const queue = await createQueue(pool);
  const bodies = ['a', '- item', '--json=maybe', '--', '-', 'help', '007'];
  for (const body of bodies) {
    await runText(['send', queue, '--attribute', 'a=b', '--', body], { input: 'standard input' });
  }
  await runText(['send', '--json', '--', queue, 'false']);
  expect(await bodiesOf(queue)).toEqual([...bodies, 'false']);
  expect(await runText(['topics', 'create', '--', '-news'])).toContain('-news');
});

it.each([
  [['purge', 'QUEUE', '--yes', '--', '--dry-run'], 'Unknown argument: --dry-run\n'],
  [['redrive', 'QUEUE', '--', '--dry-run'], 'Unknown argument: --dry-run\n'],
  [['send', 'QUEUE', 'a', '--', 'b'], 'Unknown argument: b\n'],
  [['topics', 'list', '--', 'a', 'b'], 'Unknown argument: b\n'],
  [['keys', 'list', '--', 'a'], 'Unknown argument: a\n'],
  [['migrate', '--', '--dry-run'], 'Unknown argument: --dry-run\n'],
  [['discard', 'QUEUE', '--yes', '--search', '--', 'kept'], 'following: search'],
])('refuses %j', async (words, error) => {
  const queue = await createQueue(pool);
  await runJson(['send', queue, 'kept']);
  expect(await run(words.map((word) => word.replace('QUEUE', queue)))).toEqual({
    output: '',
    errors: expect.stringContaining(error),
    exitCode: 1,
  });
  expect(await bodiesOf(queue)).toEqual(['kept']);
});

it('completes two dashes to options', async () => {
  expect(await runText(['--get-yargs-completions', 'trunkline', 'purge', 'a', '--'])).toContain(
    '--yes',
  );
});
