import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { migrate } from '../../src/migrator/migrate.ts';
import { thisRelease } from '../../src/migrator/release.ts';
import { temporaryRole } from '../sql/access/temporary-role.ts';
import { useDatabase } from '../support/database.ts';
import { prerequisite } from '../support/prerequisites.ts';
import { extractCommit, isInHistory } from './released-build.ts';

const release110 = '9aa5c77f';

describe.runIf(prerequisite('The git history', isInHistory(release110)))(
  "A server's role that is not the owner",
  () => {
    const { pool, url } = useDatabase({ isMigrated: false });

    it('gains what its functions call after an upgrade, unless that was revoked', async () => {
      const migrationsDirectory = join(await extractCommit(release110), 'migrations');
      await migrate(url, undefined, {
        release: { ...thisRelease, version: '1.1.0', migrationsDirectory },
      });
      const [server, narrowed] = [await temporaryRole(pool), await temporaryRole(pool)];
      await pool.query(`
        grant execute on all routines in schema trunkline to ${server}, ${narrowed};
        revoke execute on function trunkline._has_authority from ${narrowed}`);
      await migrate(url);

      const deniedCalls = `
        with routine as materialized (
          select proname::text as name, prosecdef, pg_get_functiondef(oid) as source,
            has_function_privilege($1, oid, 'execute') as is_granted
          from pg_proc
          where pronamespace = 'trunkline'::regnamespace and prokind <> 'a'
        )
        select distinct called.name
        from routine as caller
        join routine as called on strpos(caller.source, 'trunkline.' || called.name || '(') > 0
        where caller.is_granted and not caller.prosecdef and not called.is_granted
          -- This one only returns the text of calls that run as the owner.
          and caller.name <> '_routed_functions'`;
      expect((await pool.query(deniedCalls, [server])).rows).toEqual([]);
      expect((await pool.query(deniedCalls, [narrowed])).rows).toEqual([
        { name: '_has_authority' },
      ]);
    });
  },
);
