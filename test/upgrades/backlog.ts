import type { Pool } from 'pg';
import { readShifted, restoreDump } from './fixtures.ts';
import { creatorRole, type Fixture, fixtureFile } from './releases/0.5.1/fixture.ts';

/** Replaces the schema with that of the fixture of 0.5.1. */
export async function restore051(url: string, pool: Pool): Promise<void> {
  await pool.query('drop schema if exists trunkline cascade');
  await restoreDump(url, readShifted<Fixture>(fixtureFile, 0).dump, creatorRole);
}

/** Fills a new queue with about 250 pages of messages, on the schema of any release. */
export async function addBacklog(pool: Pool): Promise<void> {
  await pool.query(
    `select trunkline.create_queue('backlog');
    select from generate_series(1, 2), trunkline.send_message_batch('backlog', array_fill(repeat('x', 900), '{1000}'))`,
  );
}

export async function listIndexes(pool: Pool): Promise<unknown[]> {
  const { rows } = await pool.query(
    `select pg_get_indexdef(indexrelid) as definition, indisvalid
    from pg_index join pg_class on oid = indrelid
    where relnamespace = 'trunkline'::regnamespace
    order by definition`,
  );
  return rows;
}
