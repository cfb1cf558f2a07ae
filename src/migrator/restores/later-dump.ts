import { compareVersions } from 'compare-versions';
import { type InstalledSchema, insertVersionSql } from '../installed/installed-schema.ts';
import type { Stamp } from '../installed/schema-stamp.ts';
import type { Release } from '../release.ts';
import type { Script } from '../sql/schema-files.ts';
import { historySql, initialRowsOf } from './schema-repair.ts';

/** A schema-only dump of a later release needs its rows, but must keep its functions. */

/** In such a dump, only the stamp tells the version. `create_queue` restores the version's row, but not the history. */
export function isLaterDump(
  release: Release,
  stamp: Stamp,
  { version, migrations }: InstalledSchema,
  known: readonly string[],
): boolean {
  const lacksHistory = known.some((name) => !migrations.includes(name));
  return (
    compareVersions(stamp.version, release.version) > 0 &&
    (version === undefined || (version === stamp.version && lacksHistory))
  );
}

/**
 * Returns SQL that restores the rows and privileges. Only the dump's own function knows the later release's rows and
 * its oldest supported server, so it runs first. The rest supplies what that function has left out.
 */
export function laterDumpRepair(
  release: Release,
  { version }: Stamp,
  migrations: readonly Script[],
): string {
  return [
    'select trunkline._repair_empty_schema();\n',
    historySql(migrations.map(({ name }) => name)),
    ...initialRowsOf(migrations).map(({ sql }) => sql),
    `${insertVersionSql({ ...release, version })} on conflict do nothing;\n`,
  ].join('');
}
