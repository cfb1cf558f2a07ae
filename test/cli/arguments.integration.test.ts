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

it('takes each argument as it was given', async () => {
  const queue = await createQueue(pool);
  for (const body of ['help', '--body="hi"', "--body='hi'", '"hi"']) {
    await runText(['--json', 'send', queue, body], { input: 'standard input' });
  }
  expect(await bodiesOf(queue)).toEqual(['help', '"hi"', "'hi'", '"hi"']);
  await runText(['discard', queue, '--search=hi', '--DRY-RUN=True', '--yes']);
  await runText(['discard', queue, '--search="hi"', '--yes']);
  expect(await bodiesOf(queue)).toEqual(['help', "'hi'"]);

  await runText(['schedules', 'create', 'help', 'help', '--queue', queue, '--cron', '@daily']);
  expect(await runJson(['schedules', 'list', 'help', '--limit', '5'])).toMatchObject([
    { scheduleName: 'help', messageBody: 'help' },
  ]);
});

it('takes `--json true` where the word cannot be a body', async () => {
  const queue = await createQueue(pool);
  await runText(['send', queue, 'a', '--json', 'false']);
  expect(JSON.parse(await runText(['peek', queue, '--json', 'true']))).toHaveLength(1);
});

it('takes an attribute twice with the same value', async () => {
  const queue = await createQueue(pool);
  await runText(['send', queue, 'a', '--attribute=b=1', '--attribute=b=1']);
  expect(await bodiesOf(queue)).toEqual(['a']);
});

it.each(['help', 'topics help', 'send --key a --key b --help'])(
  'answers `%s` with help',
  async (words) => {
    expect(await runText(words.split(' '))).toContain('Options:');
  },
);

it.each([
  [['purge', 'QUEUE', '--yes', '--', '--dry-run'], 'Unknown argument: --dry-run\n'],
  [['redrive', 'QUEUE', '--', '--dry-run'], 'Unknown argument: --dry-run\n'],
  [['send', 'QUEUE', 'a', '--', 'b'], 'Unknown argument: b\n'],
  [['topics', 'list', '--', 'a', 'b'], 'Unknown argument: b\n'],
  [['keys', 'list', '--', 'a'], 'Unknown argument: a\n'],
  [['migrate', '--', '--dry-run'], 'Unknown argument: --dry-run\n'],
  [['discard', 'QUEUE', '--yes', '--search', '--', 'kept'], 'following: search'],
  [['discard', 'QUEUE', '--yes', '--search=kept', '--dry-run='], 'must be true or false'],
  [['discard', 'QUEUE', '--yes', '--search=kept', '--no-group'], 'there is no --no-group'],
  [['discard', 'QUEUE', '--yes', '--search.a', 'kept'], 'Unknown argument: search.a'],
  [['purge', 'QUEUE', '--yes', '--queue', 'other'], '--queue can be given only once'],
  [['send', 'QUEUE', 'a', 'help'], 'Unknown argument: help'],
  [['send', 'QUEUE', 'a', '--delay', ''], 'Expected a single whole number'],
  [['send', 'QUEUE', 'a', '--delay', '1', '--delay', '1'], '--delay can be given only once'],
  [['send', 'QUEUE', 'a', '--attribute=b=1', '--attribute=b=2'], 'b has two values'],
  [['send', 'QUEUE', '--json', 'true'], 'Write --json=true'],
  [['queues', '-'], 'put -- before it'],
  [['copy', '--from=a', '--to=b', '--to-profile='], 'profile cannot be empty'],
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
