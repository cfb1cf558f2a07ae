// Writes the fixture with 0.1.0. ../../recorder.ts shows how to run it.
import { Pool } from 'pg';
import { createRole } from '../../fixtures.ts';
import { dump, record, runCommand, runServerUntil, urlOf } from '../../recorder.ts';
import {
  encryptionKey,
  type Fixture,
  fixtureFile,
  type RecordedMessage,
  readState,
  workerRole,
} from './fixture.ts';

const main = new Pool({ connectionString: urlOf('format_2_main') });
const second = new Pool({ connectionString: urlOf('format_2_second') });
const env = {
  TRUNKLINE_DATABASES: `main=${urlOf('format_2_main')} second=${urlOf('format_2_second')}`,
  TRUNKLINE_ENCRYPTION_KEY: encryptionKey,
};
const messages: RecordedMessage[] = [];
const command = (words: string): string => runCommand(env, words);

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
  await runServerUntil(
    env,
    async () =>
      (await second.query(`select from trunkline.messages where body = 'b2'`)).rowCount === 2 &&
      (await main.query('select from trunkline.queue_history')).rowCount !== 0,
  );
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
  await main.query(createRole(workerRole));
  await main.query(`select trunkline.grant_queues($1, 'orders*', '{send}')`, [workerRole]);
  const keys = {
    full: JSON.parse(command('keys create full')),
    sender: JSON.parse(command('keys create sender --allow send --queues orders')),
    disabled: JSON.parse(command('keys create disabled')),
  };
  command(`keys disable ${keys.disabled.accessKeyId}`);
  return keys;
}

await record<Fixture>(fixtureFile, { format_2_main: main, format_2_second: second }, async () => {
  const keys = await fill();
  const dumps = { main: dump('format_2_main'), second: dump('format_2_second') };
  return { keys, messages, state: await readState(main), dumps };
});
