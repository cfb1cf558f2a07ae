import { expect, it } from 'vitest';
import { commandsFor } from '../support/command.ts';
import { useDatabase } from '../support/database.ts';

const database = useDatabase();
const { run, runJson } = commandsFor(database);

it.each([
  ['send', ['create'], 'Sent'],
  ['publish', ['topics', 'create'], 'Published'],
])('says when a FIFO %s is dropped as a duplicate', async (command, create, verb) => {
  const name = `${command}.fifo`;
  await runJson([...create, name]);
  const words = (id: string) => [command, name, 'a', '--group', 'g', '--deduplication-id', id];
  const first = await runJson(words('1'));
  expect(first).not.toHaveProperty('duplicates');
  expect(await runJson(words('1'))).toEqual({ ...first, duplicates: 1 });
  expect(await run(words('1'))).toMatchObject({
    output: expect.stringContaining(`Dropped 1 message as a duplicate of ${first.messageId}`),
    exitCode: 0,
  });
  expect((await run(words('2'))).output).toContain(`${verb} the message`);
});

it('says what subscribing again has changed', async () => {
  await runJson(['create', 'audit']);
  await runJson(['topics', 'create', 'news']);
  const subscribe = async (...options: string[]): Promise<string> =>
    (await run(['topics', 'subscribe', 'news', 'audit', ...options])).output;
  expect(await subscribe('--filter-policy', '{"a":["b"]}')).toBe('Subscribed audit to news.\n');
  expect(await subscribe()).toMatch(
    /already subscribed.* Nothing changed\.\nIts filter stays: .*"b"/,
  );
  expect(await subscribe('--raw')).toMatch(/Changed: RawMessageDelivery\.\nIts filter stays/);
  expect(await subscribe('--filter-policy', '')).toMatch(/Changed: .*FilterPolicy.*\.\n$/);
});
