import { setTimeout as sleep } from 'node:timers/promises';
import type { SQS } from '@aws-sdk/client-sqs';
import { Pool } from 'pg';
import { describe, expect, it, onTestFinished } from 'vitest';
import { migrate } from '../../src/entries/migrate/index.ts';
import { CitusNode, citusBin, count, query, storePassword, useCluster } from './cluster.ts';
import { createOrders, findKey } from './commits.ts';
import { spreadDatabase } from './spread.ts';

const queues = ['a', 'b', 'c', 'd.fifo', 'e.fifo', 'f.fifo'];

/** Stores orders with their messages, and consumes those over HTTP. Both sides carry on after any error. */
function startTraffic(connectionString: string, sqs: SQS) {
  const pool = new Pool({ connectionString }).on('error', () => {});
  const acknowledged: number[] = [];
  const delivered = new Map(queues.map((queue) => [queue, new Set<number>()]));
  let lastId = 0;

  async function send(queue: string) {
    const id = ++lastId;
    const fifo = queue.endsWith('.fifo') ? `, message_group_id => 'group'` : '';
    await pool.query(
      `insert into orders values ('tenant-${id}', ${id}); select trunkline.send_message('${queue}', '${id}'${fifo})`,
    );
    acknowledged.push(id);
  }

  async function consume(QueueUrl: string) {
    const { Messages = [] } = await sqs.receiveMessage({
      QueueUrl,
      MaxNumberOfMessages: 10,
      WaitTimeSeconds: 1,
    });
    for (const { Body } of Messages) {
      delivered.get(QueueUrl)?.add(Number(Body));
    }
    if (Messages.length > 0) {
      const Entries = Messages.map(({ ReceiptHandle }, index) => ({
        Id: `${index}`,
        ReceiptHandle,
      }));
      await sqs.deleteMessageBatch({ QueueUrl, Entries });
    }
  }

  function repeat(step: (queue: string) => Promise<void>, pauseMs: number) {
    let isRunning = true;
    const loops = queues.map(async (queue) => {
      while (isRunning) {
        await step(queue).catch(() => {});
        await sleep(pauseMs);
      }
    });
    return async () => {
      isRunning = false;
      await Promise.all(loops);
    };
  }

  const stopSending = repeat(send, 100);
  // The consumers lag, so that every move and the failover meet a backlog.
  const stopConsuming = repeat(consume, 700);
  onTestFinished(async () => {
    await Promise.all([stopSending(), stopConsuming()]);
    await pool.end();
  });

  async function awaitOrders() {
    const goal = acknowledged.length + 30;
    await expect.poll(() => acknowledged.length, { timeout: 150_000 }).toBeGreaterThan(goal);
  }

  return { acknowledged, delivered, awaitOrders, stopSending };
}

async function create(cluster: ReturnType<typeof useCluster>, name: string) {
  await cluster.createDatabase(name);
  await cluster.addCitus(name);
  const database = spreadDatabase(cluster, name);
  await migrate(database.owner(), { cluster: true });
  await query(database.owner(), ...createOrders, `select trunkline.grant_queues('application')`);
  const standby = await cluster.workers[0].clone({ isStandby: true });
  onTestFinished(() => standby.remove());

  async function promote() {
    await query(database.administrator(standby), 'select pg_promote()');
    await query(
      database.administrator(),
      `select citus_update_node(nodeid, '127.0.0.1', ${standby.port}, force => true, lock_cooldown => 1000)
      from pg_dist_node where groupid = 1`,
    );
    // Citus tells the other nodes in the background, and refuses to change the cluster meanwhile.
    await expect
      .poll(() => count(database.administrator(), 'pg_dist_node where not metadatasynced'), {
        timeout: 150_000,
      })
      .toBe(0);
  }

  return { ...database, standby, promote };
}

describe.runIf(citusBin)("A worker's synchronous standby", { timeout: 900_000 }, () => {
  const cluster = useCluster();
  const [first, second] = cluster.workers;

  it('takes over with every message, while other nodes join and leave under traffic', async () => {
    const { owner, application, administrator, command, createOn, serve, promote } = await create(
      cluster,
      'shop',
    );
    await query(
      administrator(first),
      `alter system set synchronous_standby_names = '*'`,
      'select pg_reload_conf()',
    );
    await expect
      .poll(() => count(administrator(first), `pg_stat_replication where sync_state = 'sync'`))
      .toBe(1);
    const third = new CitusNode();
    onTestFinished(() => third.remove());
    await third.create();
    await query(third.url('postgres'), 'create database shop owner owner');
    await query(
      administrator(third),
      'create extension citus',
      ...['postgres', 'owner', 'application'].map(storePassword),
    );
    for (const [index, queue] of queues.entries()) {
      const fifo = queue.endsWith('.fifo') && { FifoQueue: true, ContentBasedDeduplication: true };
      await createOn(`node-${1 + (index % 2)}`, queue, { VisibilityTimeout: 5, ...fifo });
    }
    const { sqs, nodes } = await serve();
    const { acknowledged, delivered, awaitOrders, stopSending } = startTraffic(application(), sqs);
    await awaitOrders();

    await query(administrator(), `select citus_add_node('127.0.0.1', ${third.port})`);
    await command('migrate');
    await expect.poll(nodes).toContain('node-3');
    await command('queues spread --to node-3');
    await awaitOrders();

    await first.crash();
    await promote();
    await awaitOrders();

    const address = `'127.0.0.1', ${second.port}`;
    await query(
      administrator(),
      `select citus_set_node_property(${address}, 'shouldhaveshards', false)`,
    );
    for (const { queue_name } of await query(owner(), 'table trunkline_citus.homes').then((rows) =>
      rows.filter(({ node }) => node === 2),
    )) {
      await command(`queues move ${queue_name} --to node-1`);
    }
    await expect.poll(() => command('migrate'), { timeout: 180_000 }).toContain('has left');
    await query(
      administrator(),
      `select citus_drain_node(${address}, 'block_writes')`,
      `select citus_remove_node(${address})`,
    );
    await awaitOrders();
    await stopSending();

    // Citus finishes the commits that the crash interrupted within `citus.recover_2pc_interval`, a minute.
    const differences = async () => {
      const orders = new Set((await query(owner(), 'table orders')).map(({ id }) => id));
      const messages = new Set([...delivered.values()].flatMap((ids) => [...ids]));
      return {
        lostOrders: acknowledged.filter((id) => !orders.has(id)),
        withoutMessage: [...orders].filter((id) => !messages.has(id)),
        withoutOrder: [...messages].filter((id) => !orders.has(id)),
      };
    };
    await expect
      .poll(differences, { timeout: 150_000, interval: 1000 })
      .toEqual({ lostOrders: [], withoutMessage: [], withoutOrder: [] });
    for (const queue of queues.filter((name) => name.endsWith('.fifo'))) {
      const ids = [...(delivered.get(queue) ?? [])];
      expect(ids).toEqual(ids.toSorted((one, other) => one - other));
    }
  });
});

describe.runIf(citusBin)("A worker's asynchronous standby", { timeout: 400_000 }, () => {
  const cluster = useCluster();
  const [first, second] = cluster.workers;

  it('can lack a message whose row has committed on another node', async () => {
    const { owner, application, administrator, createOn, standby, promote } = await create(
      cluster,
      'shop',
    );
    await createOn('node-1', 'work');
    await expect.poll(() => count(administrator(standby), 'trunkline.queues')).toBe(1);
    await standby.crash();
    const tenant = await findKey(owner(), 'orders', 'tenant-', second);
    await query(
      application(),
      `insert into orders values ('${tenant}', 1); select trunkline.send_message('work', '1')`,
    );
    await first.crash();
    await standby.start();
    await promote();
    expect(await count(owner(second), `orders where tenant = '${tenant}'`)).toBe(1);
    expect(await count(owner(standby), 'trunkline.messages')).toBe(0);
  });
});
