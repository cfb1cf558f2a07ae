import { expect, it, onTestFinished } from 'vitest';
import { migrate } from '../../src/migrator/migrate.ts';
import { previewMigration } from '../../src/migrator/migration-plan.ts';
import { thisRelease } from '../../src/migrator/release.ts';
import { buildScript } from '../../src/migrator/script/script.ts';
import { describeInstallation, listWriters, urlAs } from '../migrator/scripted.ts';
import { temporaryRole } from '../sql/access/temporary-role.ts';
import { type TestDatabase, useDatabase } from '../support/database.ts';
import { openSession } from '../support/sessions.ts';

/** Counts the rows of every table, since migrations also move data. */
async function countRows({ pool }: TestDatabase): Promise<unknown[]> {
  const { rows } = await pool.query(
    `select tablename, query_to_xml(format('select count(*) from trunkline.%I', tablename), true, true, '')
    from pg_tables where schemaname = 'trunkline' order by tablename`,
  );
  return rows;
}

/**
 * Defines a test that upgrades one database with the script and another with the migrator.
 *
 * @param fill installs the earlier release with the given URL, whose role is no superuser
 * @param runner who runs the upgrade
 * @param isPartial whether to use the script of `--from`, in which case `from` is a version
 */
export function testScriptedUpgrade(
  from: string,
  fill: (url: string) => Promise<void>,
  {
    runner = 'owner',
    isPartial = false,
  }: { runner?: 'owner' | 'superuser'; isPartial?: boolean } = {},
): void {
  const scripted = useDatabase({ isMigrated: false });
  const migrated = useDatabase({ isMigrated: false });

  it(`upgrades ${from} as the migrator does, run by the ${runner}`, async () => {
    const owner = await temporaryRole(scripted.pool);
    onTestFinished(async () => void (await migrated.pool.query(`drop owned by ${owner} cascade`)));
    for (const { url, pool } of [scripted, migrated]) {
      // Fixtures create roles and grant to them.
      await pool.query(`alter role ${owner} superuser`);
      await fill(urlAs(owner, url));
      await pool.query(
        `alter role ${owner} nosuperuser;
        create function trunkline.mine() returns bigint return (select count(*) from trunkline.queue_backlog);
        alter function trunkline.mine owner to ${owner};
        revoke execute on function trunkline.purge_queue(text) from trunkline_admin`,
      );
    }
    const asRunner = (url: string) => (runner === 'owner' ? urlAs(owner, url) : url);
    await migrate(asRunner(migrated.url));

    const script = await buildScript(thisRelease, isPartial ? from : undefined);
    const session = await openSession({ ...scripted, url: asRunner(scripted.url) });
    const readRole = async () => (await session.query('select current_user')).rows;
    const role = await readRole();
    await session.query('begin');
    await session.query(script);
    expect(await readRole()).toEqual(role);
    await session.query('select trunkline.mine(); commit');

    expect(await describeInstallation(scripted.pool)).toEqual(
      await describeInstallation(migrated.pool),
    );
    expect(await countRows(scripted)).toEqual(await countRows(migrated));
    expect(await previewMigration(session, () => {})).toBe('');
    const writers = await listWriters(scripted.pool);
    await session.query(script);
    expect(await listWriters(scripted.pool)).toEqual(writers);
  });
}
