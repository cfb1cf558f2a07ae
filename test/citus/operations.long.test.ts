import { execFile } from 'node:child_process';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { describe, expect, it, onTestFinished } from 'vitest';
import { migrate } from '../../src/entries/migrate/index.ts';
import { commandsFor } from '../support/command.ts';
import { makeRelease } from '../upgrades/made-up-release.ts';
import { citusBin, count, query, storePassword, useCluster } from './cluster.ts';
import { createOrders, findKey, insertOrder } from './commits.ts';
import { openLibrary, spreadDatabase } from './spread.ts';

/** Returns the code block of the manual that contains a text. */
async function example(text: string) {
  const parts = (await readFile('docs/operations/citus.md', 'utf8')).split(/^```\w*$/m);
  return String(parts.find((part, index) => index % 2 === 1 && part.includes(text)));
}

const createTrigger = [
  'set citus.enable_unsafe_triggers = on',
  `create function send_order() returns trigger language plpgsql
  as $$ begin perform trunkline.send('work', new.id::text); return null; end $$`,
  'create trigger send_order after insert on orders for each row execute function send_order()',
];

describe.runIf(citusBin)('A cluster in operation', { timeout: 400_000 }, () => {
  const cluster = useCluster();
  const { coordinator, workers } = cluster;
  const [first, second] = workers;

  async function createEmpty(name: string, added = [first, second]) {
    await cluster.createDatabase(name);
    await cluster.addCitus(name, added);
    return spreadDatabase(cluster, name);
  }

  async function create(name: string, added = [first, second]) {
    const database = await createEmpty(name, added);
    await migrate(database.owner(), { cluster: true });
    return database;
  }

  // This comes first, because the guide creates the roles.
  it("works without a warning under the security guide's owner", async () => {
    const { administrator, application } = await createEmpty('app');
    await query(administrator(), ...(await example('trunkline_owner')).split(';'));
    const url = coordinator.url('app', 'trunkline_owner');
    expect(await commandsFor({ url }).runText(['migrate', '--cluster'])).not.toContain('Warning');
    await query(
      url,
      `select trunkline.create_queue('work', '{}', '{"trunkline:database": "node-1"}')`,
      `select trunkline.grant_queues('application', 'work', '{send}')`,
    );
    await query(application(), `select trunkline.send('work', 'a')`);
    expect(await count(administrator(first), 'trunkline.messages')).toBe(1);
  });

  it('passes from a superuser to that owner, who can then upgrade it', async () => {
    const { administrator, application } = await createEmpty('passed');
    const lines: string[] = [];
    const log = (line: string) => lines.push(line);
    await migrate(administrator(), { cluster: true, log });
    expect(lines.splice(0).join()).toContain('is a superuser');
    const grant = `select trunkline.grant_queues('application')`;
    for (const node of [coordinator, first]) {
      for (const statement of [grant, `select trunkline.grant_topics('application')`]) {
        await expect(query(administrator(node), statement)).rejects.toThrow('Change the owner');
      }
    }
    await query(administrator(), 'grant create on database passed to trunkline_owner');
    const handOver = await readFile('deploy/citus/change-owner.sql', 'utf8');
    for (const node of [coordinator, ...workers]) {
      await query(administrator(node), storePassword('trunkline_owner'), handOver);
    }
    const url = coordinator.url('passed', 'trunkline_owner');
    const release = await makeRelease({ version: '99.0.0' }, (files) =>
      files.replace('functions/public/send_message.sql', [
        '_require_text_body(message_body)',
        '_require_text_body(upper(message_body))',
      ]),
    );
    await migrate(url, { log }, { release });
    expect(lines.join()).not.toContain('Warning');
    await query(
      url,
      grant,
      `select trunkline.create_queue('work', '{}', '{"trunkline:database": "node-1"}')`,
    );
    await query(application(), `select trunkline.send_message('work', 'a')`);
    expect(await count(application(second), `trunkline.receive_message('work')`)).toBe(1);
  });

  it("returns an administrator's functions to the owner on every node", async () => {
    const { owner, administrator } = await create('strays');
    const nodes = [coordinator, ...workers];
    for (const node of nodes) {
      await query(
        administrator(node),
        'set citus.enable_ddl_propagation = off',
        'alter function trunkline._has_own_collation owner to current_user',
      );
    }
    await migrate(administrator());
    const strays = `pg_proc where pronamespace = 'trunkline'::regnamespace and proowner = current_user::regrole`;
    for (const node of nodes) {
      expect(await count(administrator(node), strays)).toBe(0);
    }
    await query(
      owner(),
      `select trunkline.create_queue('work', '{}', '{"trunkline:database": "node-1"}')`,
      `select trunkline.send('work', 'a')`,
    );
    expect(await count(administrator(first), 'trunkline.messages')).toBe(1);
  });

  it('deploys jobs while a worker is down, unless they need a new queue', async () => {
    const { owner, command } = await create('deployed');
    const trunkline = openLibrary(owner());
    await migrate(owner(), { jobs: [trunkline.declareJob('mail')] });
    await first.crash();
    onTestFinished(() => first.start());

    const lines: string[] = [];
    const log = (line: string) => lines.push(line);
    const jobs = [trunkline.declareJob('mail', { attempts: 2, cron: '0 3 * * *' })];
    await migrate(owner(), { jobs, log, purgeCooldownSeconds: 7 });
    expect(lines.join('\n')).toMatch(/^Warning: node-1 .* is down/m);
    expect(await count(owner(), 'trunkline.queues where max_receive_count = 2')).toBe(1);
    expect(await count(owner(), 'trunkline.schedules')).toBe(1);

    await expect(migrate(owner(), { jobs: [trunkline.declareJob('new')], log })).rejects.toThrow(
      /new queue needs every node, and node-1/,
    );
    await expect(migrate(owner(), { jobs, cluster: true })).rejects.toThrow('failed on node-1');
    expect(await command('migrate', 1)).toContain('failed on node-1');
  });

  it("sends from a distributed table's trigger through forwarding queues", async () => {
    const { owner, command, createOn, serve } = await create('triggered');
    await createOn('main', 'work');
    await query(owner(), ...createOrders, ...createTrigger);
    const tenant = await findKey(owner(), 'orders', 'tenant', first);
    await expect(query(owner(), insertOrder(tenant))).rejects.toThrow(
      'queues forward work --from node-1',
    );
    await command('queues forward work --from node-1');
    await command('queues forward work --from node-2');
    for (const node of [coordinator, first]) {
      const insertMany = () => Array.from({ length: 10 }, (_, key) => insertOrder(String(key)));
      await query(owner(node), insertOrder(tenant), 'begin', ...insertMany(), 'commit');
      await query(owner(node), 'begin', ...insertMany(), 'rollback');
      await query(
        owner(node),
        'begin',
        `insert into orders select generate_series(1, 20), ${node.port}`,
        'commit',
      );
    }

    // The trigger of an ordinary table is still routed, and so needs no server.
    await query(
      owner(first),
      'set citus.enable_ddl_propagation = off',
      'create table notes (id integer)',
      ...createTrigger.map((statement) => statement.replaceAll('order', 'note')),
      'insert into notes values (0)',
    );
    const sent = () =>
      query(owner(), 'select body::integer as id from trunkline.messages order by 1');
    expect(await sent()).toEqual([{ id: 0 }]);
    await serve();
    const orders = await query(owner(), 'select id from orders order by 1');
    await expect.poll(sent).toEqual([{ id: 0 }, ...orders]);

    expect(await command('queues spread --to node-1 --dry-run')).toMatch(
      /would leave the coordinator: work\..*routed/,
    );
  });

  it('is restored from the dumps of all nodes, and names the queues of a missing one', async () => {
    const cwd = await mkdtemp(join(tmpdir(), 'trunkline-test-'));
    onTestFinished(() => rm(cwd, { recursive: true }));
    const run = (script: string, database: string) =>
      promisify(execFile)('/bin/sh', ['-ec', script], {
        cwd,
        env: {
          PATH: citusBin,
          COORDINATOR: coordinator.url(database),
          WORKER_1: first.url(database),
          WORKER_2: second.url(database),
        },
      });
    const original = await create('dumped');
    const names = ['main', 'node-1', 'node-2'];
    await query(
      original.owner(),
      ...createOrders,
      insertOrder('a'),
      `select trunkline.grant_queues('application')`,
    );
    for (const name of names) {
      await original.createOn(name, `on-${name}`);
      await query(original.owner(), `select trunkline.send('on-${name}', 'before')`);
    }
    await run(await example('pg_dump --format'), 'dumped');
    const restore = await example('pg_restore');

    const whole = await createEmpty('whole');
    await run(restore, 'whole');
    expect(await whole.command('migrate --cluster')).not.toContain('lacks');
    for (const name of names) {
      await query(whole.application(), `select trunkline.send('on-${name}', 'after')`);
      expect(
        await count(whole.application(first), `trunkline.receive_message('on-${name}', 10)`),
      ).toBe(2);
    }

    const partial = await createEmpty('partial');
    await run(restore.replace(/.*WORKER_2.*/, ''), 'partial');
    expect(await partial.command('migrate')).toMatch(/lacks .*on-node-2/);
    expect(await partial.command('doctor', 1)).toMatch(/problem .*lacks .*on-node-2/);
    expect(await partial.command('migrate --cluster')).toMatch(/workers: \d+\/on-node-2\./);
  });

  it('is repaired after the promotion of a clone, whose copies are never delivered', async () => {
    const { owner, administrator, command, createOn } = await create('cloned', [first]);
    await createOn('node-1', 'work');
    const send = `select trunkline.send('work', 'a')`;
    await query(owner(), ...createOrders, ...createTrigger, send);
    const clone = await first.clone({ isStandby: true });
    onTestFinished(() => clone.remove());
    await expect
      .poll(() => count(administrator(first), `pg_stat_replication where state = 'streaming'`))
      .toBe(1);
    await query(
      administrator(),
      `select citus_add_clone_node('127.0.0.1', ${clone.port}, '127.0.0.1', ${first.port})`,
      `select citus_promote_clone_and_rebalance((select nodeid from pg_dist_node where nodeisclone))`,
    );
    await expect(query(owner(), send)).rejects.toThrow('has not taken the call');
    const order = insertOrder(await findKey(owner(), 'orders', 'tenant', clone));
    await expect(query(owner(), order)).rejects.toThrow('has not joined');
    expect(await command('doctor', 1)).toMatch(/Routed calls to node-1.*\n.*is a clone/);
    expect(await command('migrate', 1)).toContain('is a clone');

    await query(owner(clone), await example('drop schema'));
    expect(await command('migrate')).toContain('has joined');
    await query(owner(), send);
    await query(owner(clone), send);
    expect(await count(owner(), `trunkline.receive_message('work', 10)`)).toBe(3);
    expect(await count(owner(clone), 'trunkline.messages')).toBe(0);
  });
});
