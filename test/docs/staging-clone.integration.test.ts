import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { applyQueues } from '../../src/entries/migrate/index.ts';
import { useDatabase } from '../support/database.ts';

const { url, pool } = useDatabase();
const page = readFileSync(new URL('../../docs/operations/backup.md', import.meta.url), 'utf8');
const statements = /## Cloning production.*?```sql\n(.*?)```/s.exec(page)?.[1] ?? '';

it("leaves none of production's work in a clone", async () => {
  for (const accountId of ['000000000000', '123456789012']) {
    await pool.query(
      `set local search_path = trunkline;
      set local trunkline.account_id = '${accountId}';
      select create_queue('charges'), create_queue('ledger.fifo', '{"FifoQueue": true}');
      select send_message('charges', 'in flight');
      select receive_message('charges');
      select send_message('charges', 'waiting'), send_message('charges', 'delayed', delay_seconds => 900);
      select send_message('ledger.fifo', 'a', message_group_id => 'g', message_deduplication_id => 'd');
      select create_schedule('once', queue_name => 'charges', message_body => 'charge customer 42', send_at => now())`,
    );
  }
  const schedules = { renew: { queueName: 'charges', cron: '* * * * *', messageBody: 'renew' } };
  await applyQueues(url, { schedules });

  await pool.query(statements);
  await applyQueues(url, { schedules });
  await pool.query('call trunkline.run_maintenance()');

  const rowsOf = async (text: string) => (await pool.query(text)).rows;
  expect(await rowsOf('select body from trunkline.queue_messages')).toEqual([]);
  expect(await rowsOf('select schedule_name, status from trunkline.schedule_overview')).toEqual([
    { schedule_name: 'renew', status: 'paused' },
  ]);
  await pool.query(`select trunkline.send_message('charges', 'staging')`);
  expect(await rowsOf(`select body from trunkline.receive_message('charges', 10)`)).toEqual([
    { body: 'staging' },
  ]);
});
