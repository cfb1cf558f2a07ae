// Writes the fixture with 0.9.0. ../../recorder.ts shows how to run it.
import { join } from 'node:path';
import { Pool } from 'pg';
import type * as Setup from '../../../../src/entries/migrate/index.ts';
import { numbered, queueWriter } from '../../queue-writer.ts';
import { checkout, dump, importLibrary, record, urlOf } from '../../recorder.ts';
import { type Fixture, fixtureFile } from './fixture.ts';

const { Trunkline } = await importLibrary();
const { migrate }: typeof Setup = await import(join(checkout, 'dist/setup/migrate.js'));
const url = urlOf('format_4');
const pool = new Pool({ connectionString: url, options: '-c search_path=trunkline' });
const trunkline = new Trunkline(pool);
const { createQueue, receive } = queueWriter(pool, trunkline, {});

await record<Fixture>(fixtureFile, { format_4: pool }, async () => {
  await migrate(url);
  await createQueue('mail');
  for (const priority of [0, 1, 2] as const) {
    await trunkline.sendMessage({ queueName: 'mail', messageBody: `level ${priority}`, priority });
  }

  const queueName = 'tenants';
  await createQueue(queueName);
  await trunkline.setQueueLimits({ queueName, maxInFlightPerGroup: 2 });
  for (const messageBody of numbered(5)) {
    await trunkline.sendMessage({ queueName, messageBody, messageGroupId: 'full' });
  }
  const handles = await receive(queueName, 2);
  await trunkline.sendMessage({ queueName, messageBody: 'other', messageGroupId: 'other' });
  // This passes the full group.
  await pool.query('call run_maintenance()');
  return { handles, dump: dump('format_4') };
});
