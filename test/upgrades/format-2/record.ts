/**
 * Writes the fixture with a built checkout of 0.1.0. Use a scratch PostgreSQL 15 and its pg_dump, whose output every
 * supported version restores:
 *
 *     npx tsx test/upgrades/format-2/record.ts <checkout> <superuser URL>
 */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { gzipSync } from 'node:zlib';
import { Pool } from 'pg';
import {
  createWorkerRole,
  encryptionKey,
  type Fixture,
  fixtureFile,
  type RecordedMessage,
  readState,
  workerRole,
} from './fixture.ts';

const [, , checkout = '', administrationUrl = ''] = process.argv;
const administration = new Pool({ connectionString: administrationUrl });
const urlOf = (name: string): string => new URL(`/format_2_${name}`, administrationUrl).href;
const main = new Pool({ connectionString: urlOf('main') });
const second = new Pool({ connectionString: urlOf('second') });
const env = {
  PORT: '0',
  TRUNKLINE_DATABASES: `main=${urlOf('main')} second=${urlOf('second')}`,
  TRUNKLINE_ENCRYPTION_KEY: encryptionKey,
};
const messages: RecordedMessage[] = [];

function command(words: string): string {
  const program = join(checkout, 'dist/cli/main.js');
  return execFileSync(process.execPath, [program, ...words.split(' '), '--json'], {
    env,
    encoding: 'utf8',
  });
}

async function create(pool: Pool, queue: string, attributes: object = {}): Promise<void> {
  const all = { ...attributes, ...(queue.endsWith('.fifo') && { FifoQueue: true }) };
  await pool.query('select trunkline.create_queue($1, $2::jsonb, $3::jsonb)', [
    queue,
    all,
    { team: 'café' },
  ]);
}

/** In a FIFO queue, a body is also the deduplication id, and its first letter is the group. */
async function send(
  pool: Pool,
  queue: string,
  bodies: string[],
  delaySeconds?: number,
): Promise<void> {
  for (const body of bodies) {
    const attributes = {
      note: { DataType: 'String', StringValue: `${body} 🐘` },
      price: { DataType: 'Number.euro', StringValue: '1.5' },
      bytes: { DataType: 'Binary', BinaryValue: 'AAH/' },
    };
    const fifo = queue.endsWith('.fifo') ? [body[0], body] : [null, null];
    const { rows } = await pool.query(
      'select message_id from trunkline.send_message($1, $2::text, $3, $4::jsonb, $5, $6, $7)',
      [queue, body, delaySeconds, attributes, ...fifo, 'Root=1-00000001-000000000000000000000001'],
    );
    messages.push({ queue, body, id: rows[0].message_id, handles: [] });
  }
}

async function receive(
  queue: string,
  visibilitySeconds: number,
  attemptId?: string,
): Promise<void> {
  const { rows } = await main.query('select * from trunkline.receive_message($1, 1, $2, $3)', [
    queue,
    visibilitySeconds,
    attemptId,
  ]);
  messages.find(({ id }) => id === rows[0]?.message_id)?.handles.push(rows[0].receipt_handle);
}

async function fillStationaryQueues(suffix: string): Promise<void> {
  const [queue, failed] = [`orders${suffix}`, `failed${suffix}`];
  const deadLetterTargetArn = `arn:aws:sqs:us-east-1:000000000000:${failed}`;
  await create(main, failed, { RedriveAllowPolicy: { redrivePermission: 'allowAll' } });
  await create(main, queue, {
    VisibilityTimeout: 45,
    RedrivePolicy: { deadLetterTargetArn, maxReceiveCount: 3 },
  });
  await main.query(
    `select trunkline.add_permission($1, 'partner', '{111122223333}', '{SendMessage}')`,
    [queue],
  );
  await send(main, queue, ['done']);
  await receive(queue, 60);
  await main.query('select trunkline.delete_message($1, $2)', [queue, messages.at(-1)?.handles[0]]);
  await send(main, queue, ['dead']);
  for (let count = 0; count < 4; count += 1) {
    await receive(queue, 0);
  }
  await send(main, queue, ['a1']);
  await receive(queue, 0);
  await receive(queue, 900, suffix ? 'attempt' : undefined);
  await send(main, queue, ['b1']);
  await receive(queue, 0);
  await send(main, queue, ['a2', 'b2', 'a3']);
  await create(main, `delayed${suffix}`, { DelaySeconds: 900 });
  await send(main, `delayed${suffix}`, ['a1', 'a2']);
}

/** Runs a server until it has transferred the visible backlog of the moving queues. */
async function transferBacklog(): Promise<void> {
  const server = spawn(process.execPath, [join(checkout, 'dist/main.js')], {
    env,
    stdio: 'inherit',
    timeout: 60_000,
  });
  const exited = once(server, 'exit');
  const isDone = async (): Promise<boolean> =>
    (await second.query(`select from trunkline.messages where body = 'b2'`)).rowCount === 2 &&
    (await main.query('select from trunkline.queue_history')).rowCount !== 0;
  while (!(await isDone())) {
    if (server.exitCode !== null) {
      throw new Error('The server exited before it had transferred the backlog.');
    }
    await sleep(1_000);
  }
  server.kill();
  await exited;
}

/** Leaves a transfer as a server does that is killed before, or just after, storing it in the target. */
async function interruptTransfer(queue: string, isStored: boolean): Promise<void> {
  const { rows } = await main.query({
    text: `select transfer.id, previous_id, transfer.account_id, queue_name, transfer.is_fifo, messages
      from trunkline.queues as queue, trunkline._next_transfer(queue.id, null, false, 100, '0') as transfer
      where queue.name = $1`,
    values: [queue],
    rowMode: 'array',
  });
  if (isStored) {
    await second.query(`select trunkline._store_transfer($1, $2, $3, $4, $5, $6, 'main')`, rows[0]);
  }
}

async function fill(): Promise<Fixture['keys']> {
  command('migrate');
  for (const suffix of ['', '.fifo']) {
    await fillStationaryQueues(suffix);
    await create(second, `remote${suffix}`);
    command(`queues forward remote${suffix} --from main`);
    await create(main, `moving${suffix}`);
    await send(main, `moving${suffix}`, ['a1']);
    await receive(`moving${suffix}`, 900);
    await send(main, `moving${suffix}`, ['a2', 'b1', 'b2']);
    command(`queues move moving${suffix} --to second`);
  }
  await transferBacklog();
  for (const suffix of ['', '.fifo']) {
    await send(main, `moving${suffix}`, ['a3', 'b3']);
    await send(second, `moving${suffix}`, ['a4', 'b4']);
    await send(main, `remote${suffix}`, ['a1', 'a2']);
    await interruptTransfer(`remote${suffix}`, suffix === '');
    await send(main, `remote${suffix}`, ['a3']);
  }
  await send(main, 'moving', ['later'], 900);
  await main.query(createWorkerRole);
  await main.query(`select trunkline.grant_queues($1, 'orders*', '{send}')`, [workerRole]);
  const keys = {
    full: JSON.parse(command('keys create full')),
    sender: JSON.parse(command('keys create sender --allow send --queues orders')),
    disabled: JSON.parse(command('keys create disabled')),
  };
  command(`keys disable ${keys.disabled.accessKeyId}`);
  return keys;
}

function dump(name: string): string {
  const options = { encoding: 'utf8', maxBuffer: 2 ** 24 } as const;
  const text = execFileSync('pg_dump', ['--inserts', '--no-owner', urlOf(name)], options);
  return text.replaceAll(/^\\(un)?restrict .*$/gm, '');
}

try {
  for (const name of ['main', 'second']) {
    await administration.query(
      `create database format_2_${name} template template0 encoding 'UTF8' locale 'C'`,
    );
    await administration.query(`alter database format_2_${name} set timezone = 'UTC'`);
  }
  const keys = await fill();
  const dumps = { main: dump('main'), second: dump('second') };
  const fixture: Fixture = {
    recordedAtMs: Date.now(),
    keys,
    messages,
    state: await readState(main),
    dumps,
  };
  writeFileSync(fixtureFile, gzipSync(JSON.stringify(fixture), { level: 9 }));
} finally {
  await Promise.all([main.end(), second.end()]);
  for (const name of ['main', 'second']) {
    await administration.query(`drop database if exists format_2_${name}`);
  }
  await administration.end();
}
