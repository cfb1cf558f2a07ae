import { expect, it } from 'vitest';
import { commandsFor } from '../support/command.ts';
import { useDatabase } from '../support/database.ts';

const database = useDatabase();
const { runText } = commandsFor({
  DATABASE_URL: database.url,
  TRUNKLINE_ENCRYPTION_KEY: Buffer.alloc(32).toString('base64'),
});

it.each([
  'apply -',
  'apply - --dry-run',
  'keys create shop --policy -',
  'topics test-filter --filter-policy -',
])('names the dash and the remedy for `%s`', async (command) => {
  expect(await runText(command.split(' '), { exitCode: 1 })).toContain(
    'There is no file named "-". To read standard input, use /dev/stdin.',
  );
});
