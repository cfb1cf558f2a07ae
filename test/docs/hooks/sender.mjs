import { AsyncLocalStorage } from 'node:async_hooks';
import { QueueDoesNotExist, SQS } from '@aws-sdk/client-sqs';
import { SQS as QuerySQS } from '@aws-sdk/client-sqs-query';
import pg from 'pg';
import { sendInTransaction } from '../../../examples/hooks/send-in-transaction.js';

const pool = new pg.Pool();
const storage = new AsyncLocalStorage();
const [sqs, querySqs] = [SQS, QuerySQS].map((Client) =>
  sendInTransaction(new Client({ endpoint: process.env.AWS_ENDPOINT_URL }), () =>
    storage.getStore(),
  ),
);
const print = (value) => process.stdout.write(`${value}\n`);

async function send(client, body, QueueUrl = process.env.QUEUE_URL) {
  await client.sendMessage({ QueueUrl, MessageBody: body });
  await client.sendMessageBatch({
    QueueUrl,
    Entries: [{ Id: 'a', MessageBody: `${body} in a batch` }],
  });
}

async function between(begin, end, work) {
  const client = await pool.connect();
  await client.query(begin);
  await storage.run(client, work);
  await client.query(end);
  client.release();
}

// They share one SQS client, and each must find its own transaction.
await Promise.all([
  between('begin', 'rollback', () => send(sqs, 'rolled back')),
  between('begin', 'commit', async () => {
    await send(sqs, 'refused', 'missing').catch((error) =>
      print(error instanceof QueueDoesNotExist ? 'no such queue' : error),
    );
    await send(sqs, 'committed ✓');
  }),
  send(sqs, 'outside'),
]);
await between('begin read only', 'rollback', () => send(sqs, 'read only').catch(print));
await between('begin', 'rollback', () => send(querySqs, 'query').catch(print));
await pool.end();
