// A process of model.integration.test.ts. Each message's body says what its first handler call does.
import { appendFileSync, mkdirSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';

const { library, url, queueNames, directory, kind, poolSize, options } = JSON.parse(
  process.argv[2],
);
const { Consumer, DatabaseSource, RetryLaterError, Trunkline } = await import(library);

function log(event, messages) {
  const handles = messages.map(({ receiptHandle }) => receiptHandle);
  appendFileSync(`${directory}/log`, `${JSON.stringify({ event, handles, atMs: Date.now() })}\n`);
}

function isFirstCall(name) {
  try {
    mkdirSync(`${directory}/${name}`);
    return true;
  } catch {
    return false;
  }
}

async function handle(message, transaction) {
  const [name, action] = message.body.split(' ');
  await transaction?.query('insert into effects values ($1)', [name]);
  switch (action !== 'succeed' && isFirstCall(name) && action) {
    case 'fail':
      throw new Error('The handler failed.');
    case 'postpone':
      throw new RetryLaterError(0);
    case 'linger':
      return await sleep(400);
    case 'stall':
      return Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_700);
    case 'kill':
      return process.kill(process.pid, 'SIGKILL');
  }
}

async function handleOne(message, transaction) {
  log('start', [message]);
  await handle(message, transaction);
  log('success', [message]);
}

async function handleBatch(messages, transaction, { fail, isHeldBack }) {
  log('start', messages);
  const handled = [];
  for (const message of messages) {
    if (!isHeldBack(message)) {
      await handle(message, transaction).then(
        () => handled.push(message),
        (error) => fail(message, error),
      );
    }
  }
  log('success', handled);
}

const handlers = {
  handler: (message) => handleOne(message),
  transactionalHandler: handleOne,
  batchHandler: (messages, context) => handleBatch(messages, undefined, context),
  transactionalBatchHandler: handleBatch,
};
const trunkline = new Trunkline(new pg.Pool({ connectionString: url, max: poolSize }));
for (const queueName of queueNames) {
  new Consumer({
    source: new DatabaseSource(trunkline, queueName),
    visibilityTimeout: 1,
    backoff: () => 0,
    maintenance: false,
    ...options,
    [kind]: handlers[kind],
  })
    .on('failed', () => {})
    .on('error', () => {})
    .start();
}
// Its parent has gone.
process.stdin.on('end', () => process.exit()).resume();
