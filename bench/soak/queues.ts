import { randomUUID } from 'node:crypto';
import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { Pool, type PoolClient, type QueryConfig } from 'pg';
import { nextAttributes, nextValues } from '../harness/messages.ts';
import { peersDirectory } from '../harness/paths.ts';
import { pgqueStatements, startPgque } from '../harness/pgque.ts';
import { nextGroupId, smallEvents } from '../sql/workloads.ts';
import type { Kind } from './samples.ts';

export const batchSize = 40;
export const consumerName = 'soak consumer';

const consumerConnections = 2;
const pollIntervalMs = 25;
const visibilityTimeout = 30;
const groupCount = 100;

export interface Meter {
  /** Records a receive that returned messages. */
  received(milliseconds: number): void;
  handled(dueAtMs: number): void;
}

/** Sends one batch, whose messages carry the time when it was due. */
export type Send = (dueAtMs: number) => Promise<unknown>;

interface Statements {
  create?: string;
  send: string;
  toValues(bodies: string[]): unknown[];
  receive: string;
  delete: string;
}

function trunkline(queueName: string, isFifo: boolean): Statements {
  return {
    create: `select trunkline.create_queue('${queueName}', '${isFifo ? '{"FifoQueue": "true"}' : '{}'}')`,
    send: `select * from trunkline.send_message_batch('${queueName}', $1, null, $2, $3, $4)`,
    toValues: (bodies) => [
      bodies,
      bodies.map(nextAttributes),
      isFifo ? bodies.map(() => nextGroupId(groupCount)) : null,
      isFifo ? bodies.map(() => randomUUID()) : null,
    ],
    receive: `select receipt_handle as handle, body, message_attributes
      from trunkline.receive_message('${queueName}', ${batchSize}, ${visibilityTimeout})`,
    delete: `select trunkline.delete_message_batch('${queueName}', $1)`,
  };
}

const statementsOf = {
  standard: trunkline('soak', false),
  fifo: trunkline('soak.fifo', true),
  pgmq: {
    create: `select pgmq.create('soak')`,
    send: `select * from pgmq.send_batch('soak', $1::jsonb[], $2::jsonb[])`,
    toValues: (bodies) => [bodies, bodies.map(() => JSON.stringify(nextValues()))],
    receive: `select msg_id as handle, message::text as body, headers
      from pgmq.read('soak', ${visibilityTimeout}, ${batchSize})`,
    delete: `select * from pgmq.delete('soak', $1::bigint[])`,
  },
  pgque: {
    ...pgqueStatements,
    // Its messages have no attributes, so those go into the body.
    toValues: (bodies) => [
      bodies.map((body) => `${body.slice(0, -1)},"headers":${JSON.stringify(nextValues())}}`),
    ],
  },
} satisfies Record<string, Statements>;

const event: object = JSON.parse(smallEvents.body);

/** Creates the queue and starts its consumers. A failure of theirs ends the process. */
export async function openQueue(kind: Kind, connectionString: string, meter: Meter): Promise<Send> {
  const producer = new Pool({ connectionString, max: 1, idleTimeoutMillis: 0 });
  const consumers = new Pool({
    connectionString,
    // Graphile Worker keeps a connection for LISTEN.
    max: consumerConnections + (kind === 'graphile-worker' ? 1 : 0),
    idleTimeoutMillis: 0,
    application_name: consumerName,
  });
  for (const pool of [producer, consumers]) {
    pool.on('error', fail).on('connect', (client) => client.on('error', fail));
  }
  if (kind === 'graphile-worker') {
    return await openGraphileWorker(producer, consumers, meter);
  }
  const statements: Statements = statementsOf[kind];
  await (statements.create ? producer.query(statements.create) : startPgque(connectionString));
  // A subscription of PgQue has one batch at a time, which a second connection would only get again.
  for (let number = 0; number < (kind === 'pgque' ? 1 : consumerConnections); number += 1) {
    void consume(await consumers.connect(), statements, meter);
  }
  return (dueAtMs) => {
    const bodies = Array<string>(batchSize).fill(JSON.stringify({ ...event, dueAtMs }));
    return producer.query({
      name: 'send',
      text: statements.send,
      values: statements.toValues(bodies),
    });
  };
}

function fail(error: Error): never {
  throw error;
}

async function consume(client: PoolClient, statements: Statements, meter: Meter): Promise<never> {
  for (;;) {
    const startedAtMs = performance.now();
    const { rows } = await client.query<{ handle: string; body: string }>({
      name: 'receive',
      text: statements.receive,
    });
    if (rows.length === 0) {
      await sleep(pollIntervalMs);
      continue;
    }
    meter.received(performance.now() - startedAtMs);
    for (const { body } of rows) {
      meter.handled(JSON.parse(body).dueAtMs);
    }
    const handles = rows.map(({ handle }) => handle);
    await client.query({ name: 'delete', text: statements.delete, values: [handles] });
  }
}

async function openGraphileWorker(producer: Pool, consumers: Pool, meter: Meter): Promise<Send> {
  consumers.on('connect', (client) => timeReceives(client, meter));
  const { startWorker } = await import(
    pathToFileURL(resolve(peersDirectory, 'graphile-worker.mjs')).href
  );
  const addJobs = await startWorker(producer, consumers, (job: { dueAtMs: number }) =>
    meter.handled(job.dueAtMs),
  );
  return (dueAtMs) =>
    addJobs(
      Array.from({ length: batchSize }, () => ({ ...event, dueAtMs, headers: nextValues() })),
    );
}

/** Graphile Worker's receives are its statements whose name starts with get_job. */
function timeReceives(client: PoolClient, meter: Meter): void {
  const query: (...all: unknown[]) => Promise<{ rowCount: number }> = client.query.bind(client);
  async function timed(statement: QueryConfig): Promise<unknown> {
    const startedAtMs = performance.now();
    const result = await query(statement);
    if (result.rowCount > 0) {
      meter.received(performance.now() - startedAtMs);
    }
    return result;
  }
  Object.assign(client, {
    query: (statement: QueryConfig, ...rest: unknown[]) =>
      statement.name?.startsWith('get_job') ? timed(statement) : query(statement, ...rest),
  });
}
