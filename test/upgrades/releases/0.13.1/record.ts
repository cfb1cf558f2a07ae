// Writes the fixture with 0.13.1, which has the tables of 0.12.0, but also stores a priority of the type String.
// ../../recorder.ts shows how to run it.
import { join } from 'node:path';
import { Pool } from 'pg';
import type * as Setup from '../../../../src/entries/migrate/index.ts';
import { checkout, dump, importLibrary, record, urlOf } from '../../recorder.ts';
import { type Fixture, fixtureFile } from './fixture.ts';

const { Trunkline } = await importLibrary();
const { migrate }: typeof Setup = await import(join(checkout, 'dist/setup/migrate.js'));
const url = urlOf('format_6');
const pool = new Pool({ connectionString: url });
const trunkline = new Trunkline(pool);
const queueName = 'jobs';

function message(messageBody: string, stringValue: string) {
  const messageAttributes = { 'Trunkline.Priority': { dataType: 'String', stringValue } };
  return { queueName, messageBody, messageAttributes };
}

await record<Fixture>(fixtureFile, { format_6: pool }, async () => {
  await migrate(url);
  await trunkline.createQueue({ queueName });
  await trunkline.sendMessage(message('ordinary', '0'));
  await trunkline.sendMessage(message('waiting', '1'));
  await trunkline.createSchedule({
    ...message('scheduled', '2'),
    scheduleName: 'urgent',
    cron: '@yearly',
  });
  return { dump: dump('format_6') };
});
