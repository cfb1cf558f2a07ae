import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { migrate } from '../../src/migrator/migrate.ts';
import { thisRelease } from '../../src/migrator/release.ts';
import { buildScript } from '../../src/migrator/script/script.ts';
import type { TestDatabase } from '../support/database.ts';
import { prerequisite } from '../support/prerequisites.ts';
import { openSession } from '../support/sessions.ts';
import { extractCommit, isInHistory } from './released-build.ts';
import { useTemplate } from './templates.ts';

const release110 = '9aa5c77f';
const copy110 = useTemplate(async (url) => {
  const migrationsDirectory = join(await extractCommit(release110), 'migrations');
  await migrate(url, undefined, {
    release: { ...thisRelease, version: '1.1.0', migrationsDirectory },
  });
});

/** Each way returns what it tells the user. */
const upgrades: Record<string, (database: TestDatabase) => Promise<string[]>> = {
  async 'the migrator'({ url }) {
    const notices: string[] = [];
    await migrate(url, (notice) => notices.push(notice));
    // The library prints nothing else by default.
    return notices.filter((notice) => notice.startsWith('Warning'));
  },
  async 'the script'(database) {
    const notices: string[] = [];
    const session = await openSession(database);
    session.on('notice', ({ message = '' }) => notices.push(message));
    await session.query(await buildScript());
    return notices;
  },
};

describe
  .runIf(prerequisite('The git history', isInHistory(release110)))
  .each(Object.entries(upgrades))('an upgrade from 1.1.0 by %s', (_way, upgrade) => {
  let database: TestDatabase;

  async function listQueues(): Promise<string[]> {
    const notices = await upgrade(database);
    return notices.find((notice) => notice.includes('four days'))?.split('\n') ?? [];
  }

  async function countByRetention(): Promise<Record<string, number>> {
    const { rows } = await database.pool.query(
      'select message_retention_seconds as seconds, count(*)::integer from trunkline.queues group by 1',
    );
    return Object.fromEntries(rows.map(({ seconds, count }) => [seconds, count]));
  }

  it('changes no retention, and lists once the statements that raise those of four days', async () => {
    database = await copy110();
    const { pool } = database;
    await pool.query(
      `select trunkline.create_queue('chosen', '{"MessageRetentionPeriod": 60}');
        select trunkline.create_queue('orders');
        set local trunkline.account_id = '111111111111';
        select trunkline.create_queue('q' || number) from generate_series(1, 30) as number`,
    );

    const [heading, ...lines] = await listQueues();
    expect(heading).toContain('revive expired messages');
    expect(lines[0]).toBe(
      `select trunkline.set_queue_attributes('orders', '{"MessageRetentionPeriod": 315360000}');`,
    );
    expect(lines.slice(20)).toEqual([expect.stringContaining('11 more'), expect.any(String)]);
    expect(await countByRetention()).toEqual({ 60: 1, 345600: 31 });

    // A repair of the schema is no upgrade from before 2.0.0.
    await pool.query('drop function trunkline._protect_long_retention');
    expect(await listQueues()).toEqual([]);

    await pool.query(lines.slice(0, 20).join('\n'));
    expect(await countByRetention()).toEqual({ 60: 1, 345600: 11, 315360000: 20 });
    await pool.query(`select trunkline._create_queue('000000000000', 'z')`);
    await pool.query(lines.at(-1) ?? '');
    expect(await countByRetention()).toEqual({ 60: 1, 315360000: 32 });
  });
});
