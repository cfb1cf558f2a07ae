import { describe, expect, it } from 'vitest';
import { migrate } from '../../src/entries/migrate/index.ts';
import { buildCommit, isInHistory } from '../upgrades/released-build.ts';
import { type CitusNode, citusBin, count, openSession, query, useCluster } from './cluster.ts';
import { spreadDatabase } from './spread.ts';

const release200 = '5f0bffea';

describe.runIf(citusBin)("A cluster's distributed functions", { timeout: 400_000 }, () => {
  const cluster = useCluster();
  const { coordinator, workers } = cluster;
  const [first, second] = workers;
  const withoutAcl = [{ proname: 'is_in_place', proacl: null }];

  async function create(name: string) {
    await cluster.createDatabase(name);
    await cluster.addCitus(name, [first]);
    const database = spreadDatabase(cluster, name);
    const { administrator, application, command, createOn, owner } = database;
    return {
      ...database,
      listFunctions: (node?: CitusNode) =>
        query(
          administrator(node),
          `select proname, proacl from pg_proc
          where pronamespace = 'trunkline_citus'::regnamespace
            or oid in (select objid from pg_dist_object where classid = 'pg_proc'::regclass)`,
        ),
      /** Adds the second worker, which must take calls, while the first must still refuse to give up its shard. */
      async expectToGrow() {
        await query(administrator(), `select citus_add_node('127.0.0.1', ${second.port})`);
        expect(await command('migrate')).toMatch(/node-\d .* has joined/);
        const [added] = await query(owner(second), 'select groupid from pg_dist_local_group');
        await createOn(`node-${added?.groupid}`, 'added');
        await query(application(first), `select trunkline.send('added', 'a')`);
        expect(await count(owner(second), 'trunkline.messages')).toBe(1);
        await expect(
          query(
            administrator(),
            `select citus_drain_node('127.0.0.1', ${first.port}, 'block_writes')`,
          ),
        ).rejects.toThrow('Trunkline still uses node-1');
      },
    };
  }

  it("get no ACL from grants or the owner's default privileges, which stay as they were", async () => {
    const { owner, administrator, listFunctions, expectToGrow } = await create('defaults');
    await migrate(owner());
    await query(
      owner(),
      'alter default privileges revoke execute on functions from public',
      'alter default privileges grant execute on functions to application with grant option',
      'alter default privileges in schema trunkline_citus grant execute on functions to public',
    );
    const listDefaults = () =>
      query(
        owner(),
        'select defaclnamespace, (aclexplode(defaclacl)).* from pg_default_acl order by 1, 2, 3',
      );
    const defaults = await listDefaults();
    await migrate(owner(), { cluster: true });
    expect(await listFunctions()).toEqual(withoutAcl);
    expect(await listDefaults()).toEqual(defaults);

    await query(
      administrator(),
      'set citus.enable_ddl_propagation = off',
      'create role "Local reader" in role trunkline_report',
    );
    await query(owner(), `select trunkline.grant_queues('application')`);
    await migrate(owner());
    expect(await listFunctions()).toEqual(withoutAcl);
    expect(await count(owner(first), `pg_roles where rolname = 'Local reader'`)).toBe(1);

    await query(owner(), 'grant execute on all functions in schema trunkline_citus to application');
    await migrate(owner());
    expect(await listFunctions()).toEqual(withoutAcl);
    await expectToGrow();
  });

  it.runIf(isInHistory(release200))(
    'lose the ACL that 2.0.0 left, while calls keep working',
    async () => {
      const database = await create('repaired');
      const { owner, application, listFunctions } = database;
      const { setup } = await buildCommit(release200);
      await setup.migrate(owner(), { cluster: true });
      await query(owner(), `select trunkline.grant_queues('application')`);
      await setup.migrate(owner());
      await database.createOn('main', 'here');
      await database.createOn('node-1', 'there');
      expect(await listFunctions()).toEqual([
        { proname: 'is_in_place', proacl: expect.any(String) },
      ]);

      let isLoaded = true;
      async function keepSending(node: CitusNode, queue: string): Promise<number> {
        const session = await openSession(application(node));
        let sent = 0;
        for (; isLoaded; sent += 1) {
          await session.query(`select trunkline.send('${queue}', 'a'), pg_sleep(0.02)`);
        }
        return sent;
      }
      const [toFirst, toCoordinator] = await Promise.all([
        keepSending(coordinator, 'there'),
        keepSending(first, 'here'),
        migrate(owner()).finally(() => {
          isLoaded = false;
        }),
      ]);
      expect(await count(owner(first), 'trunkline.messages')).toBe(toFirst);
      expect(await count(owner(), 'trunkline.messages')).toBe(toCoordinator);
      expect(await listFunctions()).toEqual(withoutAcl);
      expect(await listFunctions(first)).toEqual(withoutAcl);

      await database.expectToGrow();
    },
  );
});
