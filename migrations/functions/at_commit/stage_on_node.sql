-- In a cluster, a routed call stages its message on the node of its queue or topic. Left to themselves, the nodes would
-- store their messages as Citus prepares the transaction, which it does on all of them at once. Two commits could then each
-- wait for locks that the other has prepared, and neither PostgreSQL nor Citus detects such a deadlock.
--
-- So the caller's node stages a stand-in, which has no account and the other node for a name. The commit then has
-- the nodes store their messages in turn, in the same order wherever the caller is connected.

create or replace function trunkline._stage_on_node(p_node integer, p_statement text, p_arguments text[])
returns setof text[]
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  return query select * from trunkline._call_node(p_node, p_statement, p_arguments, true);
  perform trunkline._stage_message(false, '', p_node::text, '', null, null, null, null);
end
$$;

create or replace function trunkline._store_on_node(p_stand_ins tid[])
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_node integer;
begin
  with taken as (delete from trunkline.staged_messages where ctid = any (p_stand_ins) returning name)
  select name::integer into v_node from taken;
  perform from trunkline._call_node(v_node, 'select array[trunkline._fire_store_at_commit()::text]', '{}', true);
end
$$;
