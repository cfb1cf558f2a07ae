import { expect, it } from 'vitest';
import { useDatabase } from '../support/database.ts';
import { useGuideFiles } from './guide-files.ts';

const database = useDatabase();
const guide = useGuideFiles(['guides/keyed-messages.md'], 0);

it('leaves one message for three changes', async () => {
  await database.pool.query(`select trunkline.create_queue('customers')`);
  expect(await guide.run('recalculate.mts', { DATABASE_URL: database.url })).toEqual({
    stdout: 'sent\nkept\nkept\n',
    stderr: '',
  });
  const { rows } = await database.pool.query('select body_json from trunkline.queue_messages');
  expect(rows).toEqual([{ body_json: { id: 8 } }]);
});
