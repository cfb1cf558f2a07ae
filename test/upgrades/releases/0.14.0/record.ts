// Writes the fixture with 0.14.0. ../../recorder.ts shows how to run it.
import { join } from 'node:path';
import { Pool } from 'pg';
import type * as Setup from '../../../../src/entries/migrate/index.ts';
import { checkout, dump, importLibrary, record, urlOf } from '../../recorder.ts';
import { type Fixture, fixtureFile } from './fixture.ts';

const { Trunkline } = await importLibrary();
const { migrate }: typeof Setup = await import(join(checkout, 'dist/setup/migrate.js'));
const url = urlOf('format_6');
const pool = new Pool({ connectionString: url, options: '-c search_path=trunkline' });
const trunkline = new Trunkline(pool);
const email = trunkline.defineJob<string>('email', { attempts: 3, handler() {} });

await record<Fixture>(fixtureFile, { format_6: pool }, async () => {
  await migrate(url, { jobs: [email] });
  const jobIds = {
    waiting: await email.send('welcome'),
    reminder: await email.send('reminder', { sendAt: new Date(Date.now() + 30 * 86_400_000) }),
    canceled: await email.send('canceled'),
  };
  await email.cancel(jobIds.canceled);

  const queueName = 'exports';
  await trunkline.createQueue({
    queueName,
    attributes: { MessageRetentionPeriod: 3_650 * 86_400 },
    tags: { 'trunkline:finish-within': '5m' },
  });
  // The delayed messages precede the held one in both indexes, so a report finds it only in the sample's oldest_ids.
  const entries = Array.from({ length: 600 }, () => ({
    messageBody: 'delayed',
    delaySeconds: 7_200,
  }));
  await trunkline.sendMessageBatch({ queueName, entries });
  await trunkline.sendMessage({ queueName, messageBody: 'held' });
  await trunkline.receiveMessages({ queueName, visibilityTimeout: 36_000 });
  await pool.query('call run_maintenance()');
  return { jobIds, dump: dump('format_6') };
});
