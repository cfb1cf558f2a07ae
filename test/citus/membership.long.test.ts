import { describe, expect, it, onTestFinished } from 'vitest';
import { migrate } from '../../src/entries/migrate/index.ts';
import { makeRelease } from '../upgrades/made-up-release.ts';
import { citusBin, count, openSession, query, storePassword, useCluster } from './cluster.ts';
import { createOrders, insertOrder } from './commits.ts';
import { spreadDatabase } from './spread.ts';

describe.runIf(citusBin)("A cluster's nodes", { timeout: 400_000 }, () => {
  const cluster = useCluster();
  const { coordinator, workers } = cluster;
  const [first, second] = workers;

  async function create(name: string, added = [first, second]) {
    await cluster.createDatabase(name);
    await cluster.addCitus(name, added);
    return spreadDatabase(cluster, name);
  }

  it('join, take shards and leave under load, while a server keeps running', async () => {
    const { owner, application, administrator, command, homeOf, serve } = await create('grown', [
      first,
    ]);
    await migrate(owner());
    await query(owner(), ...createOrders, `select trunkline.grant_queues('application')`);
    await query(owner(), 'revoke execute on function trunkline.discard_messages from application');
    const { sqs, nodes } = await serve();
    // An administrator's migration must leave the workers' schemas to the owner.
    await migrate(administrator(), { cluster: true });
    await expect.poll(nodes).toEqual(['main', 'node-1']);
    const { QueueUrl } = await sqs.createQueue({ QueueName: 'busy' });
    expect(await homeOf('busy')).toBe(1);

    const session = await openSession(application());
    await query(owner(), 'alter table orders replica identity full');
    let sent = 0;
    let isLoaded = true;
    const load = (async () => {
      for (; isLoaded; sent += 1) {
        await session.query(
          `${insertOrder(`tenant-${sent}`)}; select trunkline.send_message('busy', 'a'), pg_sleep(0.02)`,
        );
        await sqs.sendMessage({ QueueUrl, MessageBody: 'b' });
      }
    })();
    const address = `'127.0.0.1', ${second.port}`;
    await query(administrator(), `select citus_add_node(${address})`);
    expect(await command('migrate')).toMatch(/node-2 .* has joined/);
    await expect.poll(nodes).toContain('node-2');
    await query(application(second), `select trunkline.get_queue_attributes('busy')`);
    await expect(
      query(application(second), `select trunkline.discard_messages('busy', '{}'::uuid[])`),
    ).rejects.toThrow('permission denied');
    await query(
      administrator(),
      `select citus_rebalance_start(rebalance_strategy => 'by_shard_count', shard_transfer_mode => 'force_logical')`,
      'select citus_rebalance_wait()',
    );
    expect(
      await count(
        owner(),
        `citus_shards where table_name = 'orders'::regclass and nodeport = ${second.port}`,
      ),
    ).toBe(2);
    await command('queues move busy --to node-2');

    const drain = `select citus_drain_node(${address}, 'block_writes')`;
    const remove = `select citus_remove_node(${address})`;
    await expect(query(administrator(), drain)).rejects.toThrow('Trunkline still uses node-2');
    await expect(query(administrator(), remove)).rejects.toThrow('cannot remove');
    expect(await command('migrate')).toMatch(/cannot be drained .* the queue busy/);
    await command('queues move busy --to node-1');
    await expect.poll(() => command('migrate'), { timeout: 120_000 }).toContain('has left');
    await expect.poll(nodes).toEqual(['main', 'node-1']);
    await query(administrator(), drain, remove);
    isLoaded = false;
    await load;
    expect(await count(owner(), 'orders')).toBe(sent);
    expect(await count(owner(first), 'trunkline.messages')).toBe(2 * sent);
  });

  it('are all upgraded by a plain migration, which can be repeated after a failure', async () => {
    const { owner, administrator, command, createOn } = await create('upgraded');
    await query(administrator(second), `delete from pg_dist_authinfo where rolename = 'owner'`);
    expect(await command('migrate --cluster', 1)).toMatch(/failed on node-2 .*pg_dist_authinfo/);
    await query(administrator(second), storePassword('owner'));
    await Promise.all([migrate(owner()), migrate(owner())]);
    await createOn('node-2', 'work');

    expect(await command('migrate')).not.toContain('rebalancer');
    await query(
      owner(),
      'create table small (id integer)',
      `select create_distributed_table('small', null, colocate_with => 'none')`,
    );
    expect(await command('migrate')).toMatch(/rebalancer could pick.*the table small/);

    const release = await makeRelease({ version: '99.0.0' }, async (files) => {
      await files.replace('functions/public/send_message.sql', [
        '_require_text_body(message_body)',
        '_require_text_body(upper(message_body))',
      ]);
      await files.replace('views/queue_backlog.sql', [
        'as oldest_message_age',
        'as oldest_message_age, 1 as added',
      ]);
    });
    const upgrade = () => migrate(owner(), {}, { release });
    const send = `select trunkline.send_message('work', 'a')`;
    await second.crash();
    await expect(upgrade()).rejects.toThrow('failed on node-2');
    await second.start();
    const backlog = () =>
      query(owner(), send, 'select visible, added from trunkline.queue_backlog');
    expect(await backlog()).toEqual([{ visible: '1', added: null }]);
    await upgrade();
    expect(await backlog()).toEqual([{ visible: '2', added: 1 }]);
    expect(await query(owner(first), `select body from trunkline.message_peek('work')`)).toEqual([
      { body: 'a' },
      { body: 'A' },
    ]);
  });

  it('are followed to a new address, even if the former primary keeps running', async () => {
    const { owner, administrator, createOn, serve } = await create('replaced', [first]);
    await migrate(owner(), { cluster: true });
    await createOn('node-1', 'work');
    const promoted = await first.clone();
    onTestFinished(() => promoted.remove());
    const { sqs } = await serve();
    await sqs.sendMessage({ QueueUrl: 'work', MessageBody: 'before' });
    await query(
      administrator(),
      `select citus_update_node(nodeid, '127.0.0.1', ${promoted.port}) from pg_dist_node where groupid = 1`,
    );
    await expect
      .poll(() =>
        count(administrator(first), `pg_stat_activity where application_name ~ '^trunkline'`),
      )
      .toBe(0);
    await sqs.sendMessage({ QueueUrl: 'work', MessageBody: 'after' });
    await query(owner(coordinator), `select trunkline.send_message('work', 'after')`);
    expect(await count(owner(promoted), `trunkline.messages where body = 'after'`)).toBe(2);
  });
});
