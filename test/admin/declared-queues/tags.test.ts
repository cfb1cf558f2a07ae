import { expect, it } from 'vitest';
import { Trunkline } from '../../../src/client/index.ts';
import { applyQueues } from '../../../src/entries/migrate/index.ts';
import { useDatabase } from '../../support/database.ts';
import { applyText } from './apply-text.ts';

const { pool, url } = useDatabase();
const apply = (text: string, isDryRun = false) => applyText(text, { DATABASE_URL: url }, isDryRun);

it.each(['queues', 'topics'])('names an invalid tag and its line in %s', async (section) => {
  const file = `${section}:\n  orders:\n    tags:\n      team: shop\n      purpose: Orders, refunds\n`;
  await expect(apply(file, true)).rejects.toThrow(
    /queues\.yaml:5: orders: The tag "purpose" is invalid\. Tag values may only contain/,
  );
});

it('reads a null tag as an empty one', async () => {
  await apply('{"queues": {"json": {"tags": {"owner": null, "quoted": "null"}}}}');
  await apply('queues:\n  yaml:\n    tags:\n      owner: ~\n      quoted: "null"');
  for (const queueName of ['json', 'yaml']) {
    expect(await new Trunkline(pool).listQueueTags({ queueName })).toEqual({
      owner: '',
      quoted: 'null',
    });
  }
});

it('refuses an invalid deadline, and warns once of a misspelled tag', async () => {
  await expect(
    apply('queues:\n  slow:\n    tags:\n      trunkline:finish-within: soon'),
  ).rejects.toThrow(/queues\.yaml:\d: slow: .*a duration such as/);
  const lines: string[] = [];
  const tags = { team: 'shop', 'trunkline:finish-within': '1h', 'trunkline:finish-in': '1h' };
  await applyQueues(url, { queues: { slow: { tags } } }, { log: (line) => lines.push(line) });
  expect(lines).toEqual([expect.stringContaining('"trunkline:finish-in" has no effect')]);
});
