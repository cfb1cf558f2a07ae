// Writes the fixture with 0.12.0. ../../recorder.ts shows how to run it.
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Pool } from 'pg';
import type * as Setup from '../../../../src/entries/migrate/index.ts';
import { numbered, queueWriter } from '../../queue-writer.ts';
import { checkout, dump, importLibrary, record, urlOf } from '../../recorder.ts';
import { type Fixture, fixtureFile } from './fixture.ts';

const { Trunkline } = await importLibrary();
const { migrate }: typeof Setup = await import(join(checkout, 'dist/setup/migrate.js'));
const url = urlOf('format_5');
const pool = new Pool({ connectionString: url, options: '-c search_path=trunkline' });
const trunkline = new Trunkline(pool);
const { createQueue, send, receive } = queueWriter(pool, trunkline, {});
const queueName = 'jobs';

/** Three messages wait for two seconds and time out. Returns the handles of their second delivery, a second later. */
async function deliverTwice(): Promise<string[]> {
  await send(queueName, numbered(3));
  await sleep(2_000);
  await receive(queueName, 3, 0);
  const handles = await receive(queueName, 3);
  await sleep(1_000);
  return handles;
}

await record<Fixture>(fixtureFile, { format_5: pool }, async () => {
  await migrate(url);
  await createQueue(queueName);
  await pool.query('call run_maintenance()');
  await trunkline.deleteMessageBatch({ queueName, receiptHandles: await deliverTwice() });
  await pool.query('call run_maintenance()');
  // No maintenance follows, so these timeouts and timings are still count deltas.
  const [handle = '', ...receiptHandles] = await deliverTwice();
  await trunkline.deleteMessageBatch({ queueName, receiptHandles });
  return { handle, dump: dump('format_5') };
});
