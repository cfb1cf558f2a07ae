// Writes the fixture with 0.17.0. ../../recorder.ts shows how to run it.
import { join } from 'node:path';
import { Pool } from 'pg';
import type * as Setup from '../../../../src/entries/migrate/index.ts';
import { checkout, dump, importLibrary, record, urlOf } from '../../recorder.ts';
import { type Fixture, fixtureFile } from './fixture.ts';

const { Trunkline } = await importLibrary();
const { migrate }: typeof Setup = await import(join(checkout, 'dist/setup/migrate.js'));
const url = urlOf('format_10');
const pool = new Pool({
  connectionString: url,
  options: '-c search_path=trunkline -c trunkline.records_runs=single',
});
const trunkline = new Trunkline(pool);
const jobs = {
  archived: trunkline.declareJob('archived'),
  running: trunkline.declareJob('running'),
  interrupted: trunkline.declareJob('interrupted'),
  unstarted: trunkline.declareJob('unstarted', { attempts: 1 }),
  repeated: trunkline.declareJob('repeated', { attempts: 2 }),
  guilty: trunkline.declareJob('guilty', { attempts: 2 }),
};

/** Receives as a Consumer does, and records a state unless the receive is to stay tentative. */
async function receive(
  queueName: string,
  visibilityTimeout: number,
  state?: string,
): Promise<string> {
  const { rows } = await pool.query(
    `select receipt_handle from _receive_messages_for_consumer($1, '{}', 1, 1, $2, 'single', false)`,
    [queueName, visibilityTimeout],
  );
  const handle = rows[0].receipt_handle;
  await (state && pool.query('select _record_runs($1, array[$2], $3)', [queueName, handle, state]));
  return handle;
}

async function supersede(name: keyof Fixture['superseded']) {
  const send = () => jobs[name].send({}, { key: 'a', onConflict: 'keep' });
  return { id: await send(), receiptHandle: await receive(name, 3_600), heirId: await send() };
}

await record<Fixture>(fixtureFile, { format_10: pool }, async () => {
  await migrate(url, { jobs });
  const superseded = { archived: await supersede('archived'), running: await supersede('running') };
  const { receiptHandle } = superseded.archived;
  await trunkline.failMessage({
    queueName: 'archived',
    receiptHandle,
    error: 'declined',
    retryInSeconds: 0,
  });

  for (const job of [jobs.interrupted, jobs.unstarted, jobs.repeated, jobs.guilty]) {
    await job.send({});
    await receive(job.name, 0);
  }
  await receive('interrupted', 10, 'started');
  await receive('repeated', 10, 'started');
  await receive('guilty', 10, 'alone');
  return { superseded, dump: dump('format_10') };
});
