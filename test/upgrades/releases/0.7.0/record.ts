// Writes the fixture with 0.7.0. ../../recorder.ts shows how to run it.
import { join } from 'node:path';
import { Pool } from 'pg';
import type * as Setup from '../../../../src/entries/migrate/index.ts';
import { createRole } from '../../fixtures.ts';
import { numbered, queueWriter } from '../../queue-writer.ts';
import { checkout, dump, importLibrary, record, urlOf } from '../../recorder.ts';
import { declarations, type Fixture, fixtureFile, ownerRole, readState } from './fixture.ts';

const { Trunkline } = await importLibrary();
const { applyQueues, migrate }: typeof Setup = await import(
  join(checkout, 'dist/setup/migrate.js')
);
const url = urlOf('format_4');
const pool = new Pool({ connectionString: url, options: '-c search_path=trunkline' });
const trunkline = new Trunkline(pool);
const handles: Fixture['handles'] = {};
const { createQueue, send, receive } = queueWriter(pool, trunkline, handles);

async function recordSchedules(): Promise<void> {
  const message = { queueName: 'scheduled', messageBody: 'run', owner: ownerRole };
  await createQueue(message.queueName);
  await pool.query(createRole(ownerRole));
  await pool.query(`select grant_queues($1, $2, '{send}')`, [ownerRole, message.queueName]);
  for (const [scheduleName, cron] of Object.entries({
    macro: '@yearly',
    'last-day': '0 20 L * *',
    eventbridge: 'cron(0 6 ? * 2 *)',
  })) {
    await trunkline.createSchedule({ ...message, scheduleName, cron });
    await trunkline.updateSchedule({ scheduleName, timeZone: 'Asia/Calcutta' });
  }

  const scheduleName = 'skipping';
  await trunkline.createSchedule({ ...message, scheduleName, cron: '@yearly', missedRuns: 'skip' });
  await pool.query(
    `update schedules set due_at = date_trunc('year', now()), attempt_at = now() where name = $1`,
    [scheduleName],
  );
  await trunkline.runMaintenance();
}

await record<Fixture>(fixtureFile, { format_4: pool }, async () => {
  await migrate(url);
  await applyQueues(url, declarations);
  await trunkline.setQueueLimits({ queueName: 'declared', maxInFlight: 2 });
  await createQueue('held');
  await send('held', numbered(2));
  handles['held'] = await receive('held', 2);
  await recordSchedules();
  return { handles, state: await readState(pool), dump: dump('format_4') };
});
