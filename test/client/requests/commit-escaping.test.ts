import { expect, it } from 'vitest';
import { DatabaseSource, Trunkline } from '../../../src/client/index.ts';
import { startConsumer } from '../../support/consuming.ts';
import { useDatabase } from '../../support/database.ts';

const { pool } = useDatabase();
const trunkline = new Trunkline(pool);

it('does not write a receipt handle with a quote into the text of a commit', async () => {
  const queueName = 'quoted';
  await trunkline.createQueue({ queueName });
  await trunkline.sendMessage({ queueName, messageBody: 'body' });
  class AlteringSource extends DatabaseSource<typeof pool> {
    override async receive(...request: Parameters<DatabaseSource<typeof pool>['receive']>) {
      const messages = await super.receive(...request);
      for (const message of messages) {
        const receiptHandle = `${message.receiptHandle}'); create table injected (); select ('`;
        Object.assign(message, { receiptHandle });
      }
      return messages;
    }
  }
  const { history, errors } = startConsumer({
    source: new AlteringSource(trunkline, queueName),
    transactionalHandler: async () => {},
  });
  await expect.poll(() => history.includes('handled body') || errors.length > 0).toBe(true);
  const { rows } = await pool.query(`select to_regclass('injected') as injected`);
  expect(rows).toEqual([{ injected: null }]);
  expect(history).not.toContain('handled body');
});
