-- Returns the transactions that keep vacuum from removing dead rows: those that hold a snapshot, have written, or are
-- prepared. A prepared one has a gid instead of a pid. The sessions that the current role may not see are left out.
--
-- `doctor` also works without the schema, so it reads the query from this file. The query must use only the catalog.
create or replace function trunkline._report_open_transactions()
returns table (pid integer, gid text, transaction_id xid, since timestamptz)
language sql
set search_path = pg_catalog, pg_temp
as $$
  select pid, null::text as gid, backend_xid as transaction_id, xact_start as since
  from pg_stat_activity
  where (backend_xid is not null or backend_xmin is not null)
    and xact_start is not null
    and pid <> pg_backend_pid()
    and backend_type not in ('autovacuum worker', 'parallel worker')
  union all
  select null, gid, transaction, prepared from pg_prepared_xacts
$$;
