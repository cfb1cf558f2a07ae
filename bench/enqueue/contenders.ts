import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { promisify } from 'node:util';
import type { Client } from 'pg';
import type { CloseAtEnd } from '../harness/closers.ts';
import { peersDirectory } from '../harness/paths.ts';
import { installPgmq } from '../sql/pgmq.ts';

/** A way to store a message together with an order. */
export interface Contender {
  name: string;
  /** The role that sends, unless it is the owner of the schema. */
  role?: string;
  install(owner: Client, url: string, closeAtEnd: CloseAtEnd): Promise<unknown>;
  /** Extends an insert that ends with `returning id`. */
  statement(insert: string): string;
  /** A query for the `body` of each stored message. */
  stored?: string;
}

const body = `jsonb_build_object('order', id)`;

export const bareInsert: Contender = {
  name: 'The insert alone',
  install: async () => {},
  statement: (insert) => insert,
};

export const outbox: Contender = {
  name: 'An outbox table',
  install: (owner) =>
    owner.query(`create table outbox (
      id bigint generated always as identity primary key,
      topic text not null,
      body jsonb not null,
      created_at timestamptz not null default now()
    )`),
  statement: (insert) => `
    with placed as (${insert}),
      sent as (insert into outbox (topic, body) select 'orders', ${body} from placed)
    select id from placed`,
  stored: 'select body from outbox',
};

const fifoIds = 'message_group_id => (id % 10)::text, message_deduplication_id => id::text';

/** `call` stores a message in the queue, and may use the order's `id`. */
function trunkline(name: string, queue: string, call: string): Contender {
  const attributes = queue.endsWith('.fifo') ? { FifoQueue: 'true' } : {};
  return {
    name,
    install: (owner) => owner.query('select trunkline.create_queue($1, $2)', [queue, attributes]),
    statement: (insert) => `${insert}, ${call}`,
    stored: `select body from trunkline.messages
      where queue_id = (select id from trunkline.queues where name = '${queue}')`,
  };
}

export const standard: Contender = trunkline(
  'Trunkline',
  'orders',
  `trunkline.send('orders', ${body})`,
);

export const fifo: Contender = trunkline(
  'Trunkline, FIFO',
  'orders.fifo',
  `trunkline.send('orders.fifo', ${body}, ${fifoIds})`,
);

export const fifoAtCommit: Contender = trunkline(
  'Trunkline, FIFO, at the commit',
  'staged.fifo',
  `trunkline.send_at_commit('staged.fifo', ${body}, ${fifoIds})`,
);

export const fifoTopic: Contender = {
  ...trunkline(
    'Trunkline, a FIFO topic',
    'subscriber.fifo',
    `(select message_id from trunkline.publish('placed.fifo', ${body}, ${fifoIds}))`,
  ),
  install: (owner) =>
    owner.query(`
      select trunkline.create_queue('subscriber.fifo', '{"FifoQueue": "true"}');
      select trunkline.create_topic('placed.fifo', '{"FifoTopic": "true"}');
      select trunkline.subscribe('placed.fifo', 'subscriber.fifo', '{"RawMessageDelivery": "true"}')`),
};

/** Sends as a role that may send only to this queue. */
function withGrant(name: string, queue: string, call: string): Contender {
  const role = `trunkline_bench_${process.pid}_${queue}`;
  return {
    ...trunkline(name, queue, call),
    role,
    async install(owner, _url, closeAtEnd) {
      await owner.query(`
        create role ${role};
        grant ${role} to current_user;
        grant insert, select on orders to ${role};
        select trunkline.create_queue('${queue}');
        select trunkline.grant_queues('${role}', '${queue}', '{send}')`);
      // A role outlives the database.
      closeAtEnd(async () => {
        await owner.query(`drop owned by ${role}; drop role ${role}`);
      });
    },
  };
}

export const granted: Contender = withGrant(
  'Trunkline, with a queue grant',
  'granted',
  `trunkline.send('granted', ${body})`,
);

/** They make a body of about 1 kB. */
const items = Array.from({ length: 15 }, (_, index) => ({
  sku: `TABLE-${1_000 + index}`,
  name: 'Folding café table',
  quantity: 1,
}));

const messageAttributes = {
  type: { DataType: 'String', StringValue: 'order.placed' },
  tenant: { DataType: 'String', StringValue: 'tenant-17' },
  traceparent: { DataType: 'String', StringValue: `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01` },
};

export const realMessage: Contender = withGrant(
  'Trunkline, a real message',
  'detailed',
  `trunkline.send(
    'detailed',
    jsonb_build_object('order', id, 'items', '${JSON.stringify(items)}'::jsonb),
    message_attributes => '${JSON.stringify(messageAttributes)}'::jsonb
  )`,
);

export function pgmq(statements: string): Contender {
  return {
    name: 'pgmq',
    install: (owner) => installPgmq(owner, statements),
    statement: (insert) => `${insert}, (select pgmq.send('bench', ${body}))`,
    stored: 'select message as body from pgmq.q_bench',
  };
}

const graphileCli = resolve(peersDirectory, 'node_modules/graphile-worker/dist/cli.js');

export const hasGraphileWorker: boolean = existsSync(graphileCli);

export const graphileWorker: Contender = {
  name: 'Graphile Worker',
  async install(owner, url) {
    const env = { ...process.env, DATABASE_URL: url };
    await promisify(execFile)(process.execPath, [graphileCli, '--schema-only'], { env });
    // With the statistics of a small table, each add_job would read all of it.
    await owner.query(`select from graphile_worker.add_jobs(array_fill(
      json_populate_record(null::graphile_worker.job_spec, '{"identifier": "other"}'), '{10000}'
    ))`);
  },
  statement: (insert) =>
    `${insert}, (graphile_worker.add_job('orders', json_build_object('order', id))).id as job_id`,
  stored: `select payload as body from graphile_worker._private_jobs
    where task_id = (select id from graphile_worker._private_tasks where identifier = 'orders')`,
};
