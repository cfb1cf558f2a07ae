import { execFile, execFileSync } from 'node:child_process';
import { mkdir, symlink } from 'node:fs/promises';
import { resolve } from 'node:path';
import { promisify } from 'node:util';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { version } from '../../src/config/package.ts';
import { migrate } from '../../src/migrator/migrate.ts';
import { buildScript } from '../../src/migrator/script/script.ts';
import { startTestDatabase } from '../../src/testing/index.ts';
import { useGuideFiles } from '../docs/guide-files.ts';
import { jsonClient } from '../support/clients.ts';
import { commandsFor } from '../support/command.ts';
import { freePort } from '../support/pgbouncer-process.ts';
import { openServer } from '../support/server.ts';
import { buildCommit, isInHistory } from '../upgrades/released-build.ts';
import { readFixture, restore } from '../upgrades/releases/0.3.0/fixture.ts';
import { type CitusNode, citusBin, count, query, storePassword, useCluster } from './cluster.ts';
import {
  countPrepares,
  crashesIn,
  createOrders,
  findKey,
  insertOrder,
  lastOrderId,
} from './commits.ts';
import { prepareWrites, writes } from './writes.ts';

/** The last release that has deploy/citus/set-up.sh. */
const lastWithScript = '9aa5c77f';

const healthPort = await freePort();

const doctor = (url: string, exitCode = 0): Promise<string> =>
  commandsFor({ url }).runText(['doctor'], { exitCode });

describe.runIf(citusBin)('On Citus', { timeout: 300_000 }, () => {
  const cluster = useCluster();
  const { coordinator, workers } = cluster;
  const [first, second] = workers;
  const { crashAtCommit, keepsOrder } = crashesIn(cluster);

  /** Returns the statement with which a handler deletes a new message. */
  async function prepareDelete(url: string, queue: string): Promise<string> {
    const [message] = await query(
      url,
      `select trunkline.send_message('${queue}', 'handled')`,
      `select receipt_handle from trunkline.receive_message('${queue}')`,
    );
    return `select trunkline.delete_message('${queue}', '${message?.receipt_handle}')`;
  }

  describe('with the tables on the coordinator', () => {
    const guide = useGuideFiles(['guides/background-jobs.md'], healthPort);
    const owner = (): string => coordinator.url('app', 'owner');
    const application = (): string => coordinator.url('app', 'application');
    const messages = (body: string): Promise<number> =>
      count(owner(), `trunkline.messages where body = '${body}'`);

    beforeAll(async () => {
      await cluster.createDatabase('app');
      await cluster.addCitus('app');
      await migrate(owner());
      await query(
        owner(),
        ...createOrders,
        prepareWrites,
        `select trunkline.create_queue('crash')`,
      );
      await query(coordinator.url('app'), 'grant trunkline_messages to application');
    });

    it('runs the jobs guide with distributed tables', async () => {
      const env = { DATABASE_URL: application() };
      await query(
        owner(),
        String(guide.files.get('schema.sql')),
        `select create_distributed_table(name, 'name') from unnest('{customers,contacts,rejected}'::regclass[]) as name`,
        'grant all on customers, contacts, rejected to application',
        `insert into contacts values ('Contact 7')`,
      );
      const migrated = await guide.run('migrate.mts', { DATABASE_URL: owner() });
      expect(migrated.stdout + migrated.stderr).toMatch(/^.*also owns tables such as.*\n$/);
      expect(await guide.run('request.mts', env)).toEqual({ stdout: 'canceled\n', stderr: '' });
      const worker = guide.run('worker.mts', env);
      const done = `trunkline.archived_messages where queue_name = 'import-row'`;
      await expect.poll(() => count(owner(), done), { timeout: 120_000 }).toBe(199);
      await expect.poll(() => count(owner(), 'rejected'), { timeout: 60_000 }).toBe(1);
      expect(await count(owner(), 'contacts')).toBe(200);
      worker.child.kill('SIGTERM');
      expect((await worker).stdout).toContain('To Ada: Welcome\n');
      expect((await guide.run('admin.mts', env)).stdout).toMatch(/^Contact 7 .*duplicate key/);
    });

    it('updates and deletes the rows of a reference table by reading a view', async () => {
      await query(
        owner(),
        'create table watched (name text, visible bigint)',
        `select create_reference_table('watched')`,
        `select trunkline.create_queue('watched')`,
        `select trunkline.send('watched', 'a')`,
        `select trunkline.pause_group('watched', 'tenant')`,
        `insert into watched values ('watched'), ('missing')`,
      );
      const rows = await query(
        owner(),
        'update watched set visible = backlog.visible from trunkline.queue_backlog as backlog where queue_name = name',
        'delete from watched where not exists (select from trunkline.paused_groups where queue_name = name)',
        'select name, visible::integer from watched',
      );
      expect(rows).toEqual([{ name: 'watched', visible: 1 }]);
    });

    it('commits every write in two phases, but only if a worker was written to', async () => {
      expect(await countPrepares(application(), insertOrder('a'))).toBe(0);
      expect(await countPrepares(application(), String(writes[0]))).toBe(0);
      expect(await countPrepares(application(), String(writes[0]), insertOrder('a'))).toBe(1);
      for (const write of writes) {
        expect(await countPrepares(application(), insertOrder('a'), write), write).toBe(1);
      }
    });

    it('keeps no order without its message when the coordinator crashes', async () => {
      const statement = `select trunkline.send_message('crash', 'sent')`;
      const crash = { node: coordinator, crashed: coordinator, statement };
      expect([await keepsOrder('app', crash), await messages('sent')]).toEqual([false, 0]);
    });

    it("keeps no handler's effect without its delete when the coordinator crashes", async () => {
      const statement = await prepareDelete(application(), 'crash');
      const crash = { node: coordinator, crashed: coordinator, statement };
      expect([await keepsOrder('app', crash), await messages('handled')]).toEqual([false, 1]);
    });

    it('delivers no message before its order is visible', async () => {
      const worker = first.url('app');
      const requireStandby = (name: string) =>
        query(
          worker,
          `alter system set synchronous_standby_names = '${name}'`,
          'select pg_reload_conf()',
        );
      const stalled = (command: string) =>
        `pg_stat_activity where wait_event = 'SyncRep' and query ~ '^${command}'`;
      const release = async (command: string) => {
        await expect.poll(() => count(worker, stalled(command))).toBe(1);
        await query(worker, `select pg_cancel_backend(pid) from ${stalled(command)}`);
      };
      await query(owner(), `select trunkline.create_queue('early')`);
      const order = insertOrder(await findKey(owner(), 'orders', 'early-', first));
      onTestFinished(async () => void (await requireStandby('')));
      await requireStandby('absent');
      await expect
        .poll(() => query(worker, 'show synchronous_standby_names'))
        .toEqual([{ synchronous_standby_names: 'absent' }]);
      const sent = query(application(), `${order}; select trunkline.send_message('early', 'a')`);
      await release('PREPARE');
      await expect.poll(() => count(worker, stalled('COMMIT PREPARED'))).toBe(1);

      const orders = query(
        application(),
        `select from trunkline.receive_message('early')`,
        `select from orders where id = ${lastOrderId}`,
      );
      await expect
        .poll(() => count(coordinator.url('app'), `pg_stat_activity where wait_event = 'advisory'`))
        .toBe(1);
      await release('COMMIT PREPARED');
      await sent;
      expect(await orders).toHaveLength(1);
    });

    it('starts a server, whose long poll gets a message that was committed in two phases', async () => {
      const server = await openServer(owner());
      onTestFinished(() => server.close());
      const sqs = jsonClient(server.url);
      const { QueueUrl } = await sqs.createQueue({ QueueName: 'polled' });
      const received = sqs.receiveMessage({ QueueUrl, WaitTimeSeconds: 20 });
      const send = `select trunkline.send_message('polled', 'a')`;
      expect(await countPrepares(application(), insertOrder('a'), send)).toBe(1);
      expect((await received).Messages).toMatchObject([{ Body: 'a' }]);
    });

    it('resets a test database that has a distributed table', async () => {
      const database = await startTestDatabase({
        postgresUrl: coordinator.url('postgres'),
        declarations: { queues: { work: {} } },
        async setup({ url }) {
          // On its own, the coordinator registers itself with the first distributed table.
          await query(
            url,
            'create extension citus',
            storePassword('postgres'),
            ...createOrders,
            insertOrder('kept'),
          );
          await migrate(url);
        },
      });
      onTestFinished(() => database.stop());
      await query(database.url, insertOrder('added'), String(writes[0]));
      await database.reset();
      expect(await query(database.url, 'select tenant from orders')).toEqual([{ tenant: 'kept' }]);
      expect(await count(database.url, 'trunkline.messages')).toBe(0);
    });

    it.each([
      ['migrator', (url: string) => migrate(url)],
      ['script', async (url: string) => query(url, await buildScript())],
    ])('is installed and upgraded by the %s', async (name, install) => {
      const [fresh, old] = [`${name}_fresh`, `${name}_old`];
      await cluster.createDatabase(fresh);
      await cluster.createDatabase(old);
      await restore(coordinator.url(old), readFixture(0).dump);
      for (const [database, role] of [
        [fresh, 'owner'],
        [old, 'postgres'],
      ] as const) {
        const url = coordinator.url(database, role);
        await cluster.addCitus(database);
        await install(url);
        await query(url, ...createOrders);
        const write = `select trunkline.create_queue('added')`;
        expect(await countPrepares(url, insertOrder('a'), write)).toBe(1);
        expect(await count(first.url(database), `pg_namespace where nspname = 'trunkline'`)).toBe(
          0,
        );
      }
    });

    it('reports and then protects a database that has gained Citus', async () => {
      const url = coordinator.url('grown', 'owner');
      await cluster.createDatabase('grown');
      await migrate(url);
      await cluster.addCitus('grown');
      expect(await doctor(url, 1)).toMatch(/problem +Citus/);
      // An administrator's migration must leave the new objects to the owner.
      await migrate(coordinator.url('grown'));
      await query(url, ...createOrders, `select trunkline.create_queue('work')`);
      expect(await countPrepares(url, insertOrder('a'), String(writes[0]))).toBe(1);
      expect((await commandsFor({ url }).run(['doctor'])).output).toMatch(/ok +Citus/);
    });
  });

  describe.runIf(isInHistory(lastWithScript))('that set-up.sh has set up', () => {
    const administrator = (): string => coordinator.url('routed');
    const application = (node = coordinator): string => node.url('routed', 'application');
    const queueOn = (worker: CitusNode, prefix: string): Promise<string> =>
      findKey(administrator(), 'trunkline_workers.queue_names', prefix, worker);
    const messages = (body: string): Promise<number> =>
      count(second.url('routed'), `trunkline.messages where body = '${body}'`);
    let queue = '';
    let root = '';

    function setUp(database: string, nodes: CitusNode[] = workers): Promise<unknown> {
      const urls = [coordinator, ...nodes].map((node) => node.url(database));
      return promisify(execFile)(resolve(root, 'deploy/citus/set-up.sh'), urls, {
        env: { PATH: `${citusBin}:${process.env.PATH}` },
      });
    }

    beforeAll(async () => {
      let cleanUp = async () => {};
      const { command } = await buildCommit(lastWithScript, (action) => {
        cleanUp = action;
      });
      root = resolve(command, '../..');
      const archive = execFileSync('git', ['archive', lastWithScript, 'deploy/citus']);
      execFileSync('tar', ['-x'], { cwd: root, input: archive });
      await mkdir(resolve(root, 'dist/cli'));
      await symlink(command, resolve(root, 'dist/cli/main.js'));
      return cleanUp;
    });

    beforeAll(async () => {
      await cluster.createDatabase('routed');
      await cluster.addCitus('routed');
      await setUp('routed');
      await query(administrator(), ...createOrders);
      for (const worker of workers) {
        await query(
          worker.url('routed'),
          `select trunkline.grant_queues('application', '*', '{send,receive,manage}')`,
        );
      }
      queue = await queueOn(second, 'work-');
      await query(
        application(),
        `select trunkline.create_queue('${queue}')`,
        `select trunkline.send_message('${queue}', 'stored')`,
      );
      for (const worker of workers) {
        await migrate(worker.url('routed'));
      }
    }, 300_000);

    it('serves its stored messages on the coordinator once each worker is migrated', async () => {
      for (const worker of workers) {
        const installed = 'select version from trunkline.schema_version';
        expect(await query(worker.url('routed'), installed)).toEqual([{ version }]);
      }
      const [message] = await query(
        application(),
        `select * from trunkline.receive_message('${queue}')`,
      );
      expect(message?.body).toBe('stored');
      await query(
        application(),
        `select trunkline.delete_message('${queue}', '${message?.receipt_handle}')`,
      );
      expect(await messages('stored')).toBe(0);
    });

    it("repeats the grants of a superuser's schema, and refuses new ones", async () => {
      const grant = (pattern: string) =>
        query(first.url('routed'), `select trunkline.grant_queues('application', '${pattern}')`);
      await grant('*');
      await expect(grant('other')).rejects.toThrow('Change the owner');
    });

    it('is refused by migrate --cluster', async () => {
      for (const url of [administrator(), first.url('routed')]) {
        const refusal = await commandsFor({ url }).runText(['migrate', '--cluster'], {
          exitCode: 1,
        });
        expect(refusal).toMatch(/set-up.sh has set up.*Nothing has been changed/);
        expect(await count(url, `pg_namespace where nspname = 'trunkline_citus'`)).toBe(0);
      }
    });

    it('keeps no message without its row in a local table when the coordinator crashes', async () => {
      const name = await queueOn(first, 'held-');
      await query(
        administrator(),
        `select trunkline.create_queue('${name}')`,
        'create table customers (name text); grant all on customers to application',
      );
      await query(
        first.url('routed'),
        'alter table trunkline.messages add unique (body) deferrable initially deferred',
      );
      const statement = `insert into customers values ('Ada')`;
      const crash = { node: coordinator, crashed: coordinator, statement };
      await crashAtCommit('routed', crash, `select trunkline.send_message('${name}', 'sent')`);
      expect(await count(administrator(), 'customers')).toBe(0);
      expect(await count(first.url('routed'), 'trunkline.messages')).toBe(0);
    });

    it("keeps no handler's effect without its delete when the queue's worker crashes", async () => {
      const statement = await prepareDelete(application(second), queue);
      const crash = { node: second, crashed: second, statement };
      expect([await keepsOrder('routed', crash), await messages('handled')]).toEqual([false, 1]);
    });

    it('survives citus_activate_node', async () => {
      const order = insertOrder(await findKey(administrator(), 'orders', 'tenant-', first));
      const send = `select trunkline.send_message('${queue}', 'a')`;
      await query(administrator(), `select citus_activate_node('127.0.0.1', ${second.port})`);
      expect(await countPrepares(application(), 'select from orders', order, send)).toBe(2);
      expect(await countPrepares(application(), send)).toBe(1);
    });

    it('answers in a read-only transaction', async () => {
      const read = `select trunkline.get_queue_attributes('${queue}')`;
      expect(await query(application(), 'begin read only', read)).toHaveLength(1);
    });

    it('is refused by migrate and the script', async () => {
      const reason = /its queues are on the workers.*`trunkline migrate` on each worker/;
      await expect(migrate(administrator())).rejects.toThrow(reason);
      await expect(query(administrator(), await buildScript())).rejects.toThrow(reason);
    });

    it('protects a new worker', async () => {
      const url = second.url('extended');
      await cluster.createDatabase('extended');
      await cluster.addCitus('extended', [first]);
      await setUp('extended', [first]);
      await query(
        coordinator.url('extended'),
        ...createOrders,
        `select citus_add_node('127.0.0.1', ${second.port})`,
      );
      await migrate(url);
      await query(url, `select trunkline.create_queue('work')`);
      const send = String(writes[0]);
      expect(await countPrepares(url, insertOrder('a'), send)).toBe(2);
    });
  });
});
