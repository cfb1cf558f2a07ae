import type { QueryResult } from 'pg';
import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { openParty } from '../../support/sessions.ts';

/**
 * A statement that has waited for a row checks its join again with that row's new version. It must do so with the message
 * that it had found.
 */

const database = useDatabase();
const { pool } = database;

beforeAll(async () => {
  // Each of three tenants has two messages in the archive, and two in the queue.
  const send = `select trunkline.send('exports', tenant || part, message_group_id => tenant)
    from unnest('{a,b,c}'::text[]) as tenant, generate_series(1, 2) as part`;
  await pool.query(`
    select trunkline.create_queue('exports');
    select trunkline.set_archive_retention('exports', 3600);
    create table tenants (name text primary key, visits integer default 0, seen text);
    ${send}`);
  await pool.query(`
    select trunkline.delete_message('exports', receipt_handle) from trunkline.receive_message('exports', 10);
    ${send}`);
});

beforeEach(() => pool.query(`truncate tenants; insert into tenants values ('a'), ('b'), ('c')`));

/** Runs a statement while another transaction updates every tenant. */
async function runBesideUpdate(statement: string): Promise<QueryResult> {
  const [writer, reader] = [await openParty(database), await openParty(database)];
  await writer.begin();
  await writer.client.query('update tenants set visits = visits + 1');
  const result = reader.client.query(statement);
  await reader.untilBlocked();
  await writer.commit();
  return result;
}

describe.each(['queue_messages', 'archived_messages'])('Beside a concurrent update, %s', (view) => {
  it('gives each message once to a join that locks the rows', async () => {
    const { rows } = await runBesideUpdate(`
      select body from tenants join trunkline.${view} on message_group_id = name
      where queue_name = 'exports'
      for update of tenants`);
    expect(rows.map((row) => row.body).sort()).toEqual(['a1', 'a2', 'b1', 'b2', 'c1', 'c2']);
  });

  it('lets a merge find the rows that match', async () => {
    await runBesideUpdate(`
      merge into tenants
      using (select * from trunkline.${view} where queue_name = 'exports' and body like '%2') as message
        on message_group_id = name
      when matched then update set seen = body
      when not matched then insert (name, seen) values (message_group_id, body)`);
    const { rows } = await pool.query('select seen, visits from tenants order by name');
    expect(rows).toEqual(['a2', 'b2', 'c2'].map((seen) => ({ seen, visits: 1 })));
  });
});
