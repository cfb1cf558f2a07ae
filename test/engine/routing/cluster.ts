import { setTimeout as sleep } from 'node:timers/promises';
import type { Pool } from 'pg';
import { afterAll, afterEach, beforeAll, expect, vi } from 'vitest';
import { moveQueue } from '../../../src/cli/move/move-queue.ts';
import { readConfig } from '../../../src/config/config.ts';
import { mapDatabases } from '../../../src/config/database-settings.ts';
import {
  forwardMessagesService,
  queuesToForward,
} from '../../../src/engine/maintenance/forward-messages.ts';
import {
  type BackgroundService,
  Maintenance,
} from '../../../src/engine/maintenance/maintenance.ts';
import { moveMessagesService } from '../../../src/engine/maintenance/move-messages.ts';
import { ReconcileService } from '../../../src/engine/maintenance/reconcile.ts';
import { type Task, taskService } from '../../../src/engine/maintenance/services.ts';
import { createQueueDatabase } from '../../../src/engine/queue-database.ts';
import { Databases } from '../../../src/engine/routing/databases.ts';
import { type Server, startServer } from '../../../src/server/server.ts';
import { defaults } from '../../../src/sqs/defaults.ts';
import { useDatabase } from '../../support/database.ts';
import { useDatabaseProxy } from '../../support/database-proxy.ts';
import { taskNamed } from '../../support/maintenance-services.ts';
import { call } from '../../support/plain-requests.ts';
import { requireDefined } from '../../support/values.ts';

export const names = ['a', 'b', 'c'] as const;
export type Name = (typeof names)[number];

export const addressOf = (name: string) => ({ accountId: '000000000000', name });
export const arnOf = (name: string) => `arn:aws:sqs:us-east-1:000000000000:${name}`;
export const deadLettersTo = (name: string, maxReceiveCount = 1) => ({
  RedrivePolicy: JSON.stringify({ deadLetterTargetArn: arnOf(name), maxReceiveCount }),
});

/**
 * A server over three databases. Its maintenance runs only when the test says so, which makes races repeatable. A
 * database that is down is unreachable for servers, while SQL programs still use it.
 */
export function useCluster() {
  const stores = { a: useDatabase(), b: useDatabase(), c: useDatabase() };
  const proxies = {
    a: useDatabaseProxy(stores.a),
    b: useDatabaseProxy(stores.b),
    c: useDatabaseProxy(stores.c),
  };
  const down = new Set<Name>();
  /** Called before and after each statement of maintenance and of commands. */
  const faults = { isCut: (_statement: string) => false };
  let server: Server | undefined;

  const databases = new Databases(
    mapDatabases(names, (name) => {
      const faulty = (target: Pick<Pool, 'query'>) => ({
        async query(statement: { text: string }, values?: unknown[]) {
          const connect = () => {
            if (down.has(name) || faults.isCut(statement.text ?? statement)) {
              throw new Error('ECONNRESET');
            }
          };
          connect();
          const result = await target.query(statement, values);
          connect();
          return result;
        },
      });
      const pool: Pool = Object.assign(Object.create(stores[name].pool), {
        ...faulty(stores[name].pool),
        // The shared pool would collect the listeners of every simulated server.
        on: () => pool,
        async connect() {
          const client = await stores[name].pool.connect();
          return Object.assign(Object.create(client), faulty(client), {
            on: client.on.bind(client),
            off: client.off.bind(client),
          });
        },
      });
      return createQueueDatabase(
        { name, takesNewQueues: true, queuePatterns: [] },
        { requests: pool, polling: pool, maintenance: pool },
        { ...defaults, warn() {} },
      );
    }),
  );
  const database = (name: Name) => requireDefined(databases.get(name));
  const forwarder = (from: Name, to: Name) =>
    forwardMessagesService({
      source: database(from).statements,
      findQueues: queuesToForward(database(from).statements),
      sourceName: from,
      target: database(to).statements,
      targetName: to,
      onMessages() {},
    });
  /** Reads the task on the first run, because the schema does not exist yet. */
  const listed = (
    name: Name,
    taskName: string,
    create: (task: Task) => BackgroundService,
  ): BackgroundService => {
    let service: BackgroundService | undefined;
    return {
      name: taskName,
      async runOnce(): Promise<number> {
        service ??= create(await taskNamed(database(name).statements, taskName));
        return await service.runOnce();
      },
    };
  };
  const services = names.flatMap((name) => [
    listed(name, 'expire messages', (task) => taskService(database(name).statements, task)),
    listed(name, 'move messages', (task) =>
      moveMessagesService(
        database(name).statements,
        task,
        () => {},
        (queue) => databases.route(database(name), queue),
      ),
    ),
    ...names.filter((other) => other !== name).map((other) => forwarder(name, other)),
  ]);

  const environment = () => ({
    PORT: '0',
    LOG_LEVEL: 'silent',
    TRUNKLINE_DATABASES: names.map((name) => `${name}=${proxies[name].url}`).join(' '),
  });

  async function restart(): Promise<void> {
    await server?.close();
    const start = vi.spyOn(Maintenance.prototype, 'start').mockImplementation(() => {});
    server = await startServer(readConfig(environment()), proxies.a.url).finally(() =>
      start.mockRestore(),
    );
  }

  function setDown(...wanted: Name[]): void {
    for (const name of names) {
      down[wanted.includes(name) ? 'add' : 'delete'](name);
      proxies[name].refuse(down.has(name));
    }
  }

  const sql = async (name: Name, text: string, ...values: unknown[]) =>
    (await stores[name].pool.query(text, values)).rows;
  const everywhere = async (text: string, ...values: unknown[]) =>
    (await Promise.all(names.map((name) => sql(name, text, ...values)))).flat();
  const http = (action: string, input: object) => call(requireDefined(server).url, action, input);

  /** Retries a 503 as SDKs do, since the pool may still have a connection that an outage has cut. */
  async function ok(action: string, input: object) {
    let response = await http(action, input);
    for (let attempt = 0; attempt < 3 && response.status === 503; attempt += 1) {
      response = await http(action, input);
    }
    expect(response, JSON.stringify(response)).toMatchObject({ status: 200 });
    return response.output;
  }

  async function reset(): Promise<void> {
    setDown();
    faults.isCut = () => false;
    await everywhere(
      `select trunkline._delete_queue(id) from trunkline.queues where account_id !~ '^/[0-9]';
      delete from trunkline.queue_reservations`,
    );
  }

  /** Ends the leases and pauses of maintenance. */
  async function skipWaits(): Promise<void> {
    await everywhere(
      `update trunkline.transfers set taken_until = '-infinity' where taken_until > now();
      update trunkline.queue_moves set started_at = now() - interval '2 seconds';
      update trunkline.message_move_progress set next_run_at = now() where next_run_at > now()`,
    );
  }

  const reconcile = () => new ReconcileService(databases, () => {}).runOnce();

  function ignoreOutage(error: Error): void {
    expect(error.message).toMatch(/ECONNRESET|Try again/);
  }

  async function runServices(some = services): Promise<void> {
    await skipWaits();
    for (const service of some) {
      await service.runOnce().catch(ignoreOutage);
    }
  }

  async function maintain(): Promise<void> {
    await runServices();
    await reconcile();
  }

  /** Runs maintenance until no message is on its way and no move or move task is unfinished. */
  async function settle(): Promise<void> {
    const unfinished = async () => {
      await maintain();
      return await everywhere(
        `select account_id, name, forwards_to, moves_from, moves_to from trunkline.queues as queue
        where account_id !~ '^//' and (
          num_nonnulls(moves_from, moves_to, detour_id) > 0
          or forwards_to is not null and exists (select from trunkline.messages where queue_id = queue.id)
          or exists (select from trunkline.transfers where queue_id = queue.id and messages is not null)
          or exists (select from trunkline.message_move_tasks where source_name = name and status = 'RUNNING')
        )`,
      );
    };
    await expect.poll(unfinished, { interval: 1, timeout: 60_000 }).toEqual([]);
  }

  beforeAll(restart);
  afterEach(reset);
  afterAll(() => server?.close());

  return {
    ...{ stores, databases, services, faults, down, environment, restart, reset, setDown },
    ...{ sql, everywhere, http, ok, skipWaits, reconcile, runServices, maintain, settle },
    /** One transfer by a server that dies before it confirms it. */
    transferOnce: (from: Name, to: Name) => runServices([forwarder(from, to)]),
    move: (queue: string, to: Name) => moveQueue(databases, addressOf(queue), database(to)),
    forward: (queue: string, from: Name) => databases.route(database(from), addressOf(queue)),
    set: (QueueUrl: string, Attributes: object) =>
      ok('SetQueueAttributes', { QueueUrl, Attributes }),
    create: (QueueName: string, home: Name, attributes = {}) =>
      ok('CreateQueue', {
        QueueName,
        tags: { 'trunkline:database': home },
        Attributes: { ...(QueueName.endsWith('.fifo') && { FifoQueue: 'true' }), ...attributes },
      }),
    send: (from: Name, queue: string, bodies: readonly string[], group = 'g') =>
      sql(
        from,
        'select trunkline.send_message_batch($1, $2::text[], message_group_ids => $3, message_deduplication_ids => $4)',
        queue,
        bodies,
        bodies.map(() => group),
        queue.endsWith('.fifo') ? bodies : null,
      ),
    /** Receives and deletes. */
    async take(from: Name, queue: string): Promise<string[]> {
      const text =
        'select body, trunkline.delete_message($1, receipt_handle) from trunkline.receive_message($1, 1000)';
      return (await sql(from, text, queue)).map(({ body }) => body);
    },
    /** Lets two hours pass for the messages of a queue. */
    age: (queue: string) =>
      everywhere(
        `with aged as (
          update trunkline.queues set cleared_at = cleared_at - interval '2 hours' where name = $1 returning id
        )
        update trunkline.messages set sent_at = sent_at - interval '2 hours' where queue_id in (table aged)`,
        queue,
      ),
    /** For a request that may wait for maintenance. */
    async maintaining<Result>(request: Promise<Result>): Promise<Result> {
      const ended = Promise.allSettled([request]);
      while (!(await Promise.race([ended, sleep(300)]))) {
        await maintain();
      }
      return await request;
    },
  };
}
