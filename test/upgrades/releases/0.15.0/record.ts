// Writes the fixture with 0.15.0. ../../recorder.ts shows how to run it.
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Pool } from 'pg';
import type * as Setup from '../../../../src/entries/migrate/index.ts';
import { checkout, dump, importLibrary, record, urlOf } from '../../recorder.ts';
import { type Fixture, fixtureFile } from './fixture.ts';

const { Trunkline } = await importLibrary();
const { migrate }: typeof Setup = await import(join(checkout, 'dist/setup/migrate.js'));
const url = urlOf('format_7');
const pool = new Pool({ connectionString: url, options: '-c search_path=trunkline' });
const trunkline = new Trunkline(pool);
const email = trunkline.defineJob<string>('email', { attempts: 1, handler() {}, onFailed() {} });
const sync = trunkline.defineJob<string>('sync', { handler() {} });
const report = trunkline.defineJob<string>('report', { handler() {} });

async function receive(queueName: string): Promise<string> {
  const [message] = await trunkline.receiveMessages({ queueName, visibilityTimeout: 60 });
  return message?.receiptHandle ?? '';
}

async function fail(queueName: string, retryInSeconds: number): Promise<void> {
  const error = new Error('declined');
  error.stack = 'Error: declined\n    at charge (billing.js:1:1)';
  const receiptHandle = await receive(queueName);
  await trunkline.failMessage({ queueName, receiptHandle, error, retryInSeconds });
}

await record<Fixture>(fixtureFile, { format_7: pool }, async () => {
  await migrate(url, { jobs: [email, sync, report] });
  const failed = await email.send('failed');
  await fail('email', 0);
  const discarded = await email.send('discarded');
  await fail('email', 0);
  await email.discard(discarded);

  const retrying = await sync.send('retrying', { key: 'a' });
  await fail('sync', 3_600);
  const superseded = await sync.send('superseded', { key: 'b' });
  await receive('sync');
  const successor = await sync.send('successor', { key: 'b', delaySeconds: 3_600 });

  const queueName = 'tenants';
  await trunkline.createQueue({ queueName });
  for (const [messageGroupId, seconds] of [['forever'], ['minute', 60], ['day', 86_400]] as const) {
    await trunkline.sendMessage({ queueName, messageBody: messageGroupId, messageGroupId });
    await trunkline.pauseGroup({ queueName, messageGroupId, seconds });
  }

  const firstRun = await report.schedule('Ada', { cron: '* * * * *', value: 'Ada' });
  await sleep(firstRun.getTime() + 100 - Date.now());
  await pool.query('call run_maintenance()');
  return { jobIds: { failed, discarded, retrying, superseded, successor }, dump: dump('format_7') };
});
