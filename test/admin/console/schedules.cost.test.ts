import { expect, it } from 'vitest';
import { listStatement } from '../../../src/admin/console/schedules/schedules.ts';
import { useDatabase } from '../../support/database.ts';
import { explain, pagesIn } from '../../support/pages.ts';
import { openSession } from '../../support/sessions.ts';
import { createSchedules } from './schedules.ts';

const database = useDatabase();

it('lists a page of 100,000 schedules without reading the others, whatever the statistics', async () => {
  await createSchedules(database.pool);
  const session = await openSession(database);
  await session.query(`
    alter table trunkline.schedules set (autovacuum_enabled = off);
    analyze trunkline.schedules;
    insert into trunkline.schedules (due_at, attempt_at, created_at, account_id, name, queue_name, is_indirect, body)
    select 'infinity', 'infinity', now(), '000000000000', 'bulk-' || number, 'mail', false, 'pay'
    from generate_series(1, 100000) as number;
    prepare listing as ${listStatement('all')};
    prepare restricted as ${listStatement('all', true)}`);
  for (const statistics of ['select', 'analyze trunkline.schedules']) {
    await session.query(statistics);
    for (const mode of ['force_custom_plan', 'force_generic_plan']) {
      await session.query(`set plan_cache_mode = ${mode}`);
      for (const prefix of ['', 'bulk-9']) {
        const values = `'000000000000', '${prefix}', '${prefix}\u{10ffff}', 201`;
        for (const statement of [`listing(${values})`, `restricted(${values}, '{mail}')`]) {
          const plan = await explain(session, `execute ${statement}`);
          expect.soft(pagesIn(plan), plan).toBeLessThan(300);
        }
      }
    }
  }
});
