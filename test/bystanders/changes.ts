import type { ClientBase } from 'pg';

/**
 * Finds the rows that differ from the fixture, in every table, and names each by the path of what it belongs to, such
 * as `111111111111/queues/orders/groups/held/1`.
 */

export interface Change {
  path: string;
  /** Counts, marks and logs change along with anything below their path, and show no effect of their own. */
  isBookkeeping: boolean;
  table: string;
}

type Row = Record<string, string | null | undefined>;

interface ChangedRow {
  name: string;
  data: Row;
  /** The path of the queue or topic that the row refers to by an ID. */
  owner: string | null;
  isMarked: boolean;
}

/** Copies the current rows, as the state that `undoChanges` returns to. */
export async function saveFixture(session: ClientBase): Promise<void> {
  // The server records the use of a key at a time of its own choosing.
  const { rows } = await session.query<{ name: string }>(
    `select tablename as name from pg_tables where schemaname = 'trunkline' and tablename <> all ($1)`,
    [['access_keys', 'installed_files']],
  );
  const selects = rows.map(
    ({ name }) =>
      `select '${name}' as name, to_jsonb(stored) as data from trunkline.${name} as stored`,
  );
  await session.query(`
    create view stored_rows as ${selects.join(' union all ')};
    create table saved_rows as table stored_rows;

    create view changed_rows as
    select name, data, saved.data is null as is_added
    from stored_rows as stored
    full join saved_rows as saved using (name, data)
    where stored.data is null or saved.data is null;

    create function undo_changes(p_changes jsonb) returns void
    language plpgsql
    set session_replication_role = replica
    as $$
    declare
      v_change record;
    begin
      for v_change in
        select name, is_added, array_agg(data) as data
        from jsonb_to_recordset(p_changes) as change (name text, data jsonb, is_added boolean)
        group by name, is_added
        order by is_added desc
      loop
        execute format(
          case when v_change.is_added
            then 'delete from trunkline.%1$I as stored where to_jsonb(stored) = any ($1)'
            else 'insert into trunkline.%1$I select * from jsonb_populate_recordset(null::trunkline.%1$I, to_jsonb($1))'
          end,
          v_change.name
        ) using v_change.data;
      end loop;
    end
    $$`);
}

/** Restores the fixture, and returns what had changed. */
export async function undoChanges(session: ClientBase): Promise<Change[]> {
  const { rows } = await session.query<ChangedRow>({
    name: 'undo changes',
    text: `with changes as materialized (table changed_rows),
      known as materialized (
        select name, data from saved_rows union all select name, data from changes where is_added
      ),
      owners (key, id, path) as materialized (
        select key, data ->> id, concat_ws('/', data ->> 'account_id', kind, data ->> name_column)
        from known
        join (
          values
            ('queues', 'queue_id', 'id', 'queues', 'name'),
            ('queues', 'archive_id', 'archive_id', 'queues', 'name'),
            ('topics', 'topic_id', 'id', 'topics', 'name'),
            -- A topic stores its deduplication IDs as if it were a queue.
            ('topics', 'queue_id', 'id', 'topics', 'name'),
            ('message_move_tasks', 'task_id', 'id', 'queues', 'source_name')
        ) as reference (name, key, id, kind, name_column) using (name)
        union all
        select 'queue_key', trunkline._limits_key((data ->> 'receipt_key')::bytea)::text,
          concat_ws('/', data ->> 'account_id', name, data ->> 'name')
        from known
        where name = 'queues'
      )
      select
        name,
        data,
        (select path from owners where id = data ->> key limit 1) as owner,
        -- The old and the new version of the row differ only in what maintenance notes for receives.
        count(*) over (partition by name, data - '{is_preferred,slot,has_noisy_groups}'::text[]) > 1 as "isMarked"
      from changes
      cross join (select undo_changes(jsonb_agg(changes)) from changes offset 0) as undone`,
  });
  return rows.map(({ name, data, owner, isMarked }) => {
    const path = locateContent(name, data, owner);
    return {
      table: name,
      path: (path ?? locateBookkeeping(name, data, owner)).join('/'),
      isBookkeeping: path === undefined || isMarked,
    };
  });
}

/** Returns undefined for a table of bookkeeping. */
function locateContent(table: string, row: Row, owner: string | null): unknown[] | undefined {
  const { account_id, name, group_id, queue_name, role_name } = row;
  switch (table) {
    case 'queues':
    case 'topics':
      return [account_id, table, name, 'settings'];
    case 'messages':
      return [owner, 'groups', group_id, row['body']?.split('/').at(-1)];
    case 'archive_entries':
      return [owner, 'archive', row['body']];
    case 'group_pauses':
      return [owner, 'groups', group_id, 'pause'];
    case 'message_move_tasks':
      return [account_id, 'queues', row['source_name'], 'tasks', row['status']];
    case 'subscriptions':
      return [owner, 'subscriptions', row['queue_account_id'], queue_name];
    case 'schedules':
      return [account_id, table, name];
    case 'queue_grants':
      return [account_id, table, role_name, row['queue_name_pattern']];
    case 'topic_grants':
      return [account_id, table, role_name, row['topic_name_pattern']];
    default:
      return undefined;
  }
}

/** A row without any owner gets the name of its table, and so counts as a bystander. */
function locateBookkeeping(table: string, row: Row, owner: string | null): unknown[] {
  const { account_id, group_id, message_key, name } = row;
  if (table === 'schedule_names') {
    return [account_id, 'schedules', name];
  }
  if (table === 'event_log') {
    return [account_id];
  }
  if (owner === null) {
    const queueName = row['queue_name'] ?? row['source_name'] ?? name;
    return queueName ? [account_id, 'queues', queueName] : [account_id ?? table];
  }
  if (message_key) {
    return [owner, 'groups', 'keyed', message_key];
  }
  if (table === 'deduplications' && owner.includes('/topics/')) {
    // A publish changes nothing else of its topic, so this counts for the queue of the same name.
    return [owner.replace('/topics/', '/queues/')];
  }
  return group_id ? [owner, 'groups', group_id] : [owner];
}
