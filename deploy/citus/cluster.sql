-- Run on the coordinator, creates the tables and functions that Citus copies to every node.
set client_min_messages = warning;
set citus.enable_schema_based_sharding = off;

do $$
begin
  if to_regclass('trunkline.queues') is not null then
    raise exception 'This coordinator has Trunkline''s tables, and this script would hide their queues.'
      using hint = 'Run `trunkline migrate` to upgrade it.';
  elsif not exists (select from pg_dist_node where groupid = 0) then
    raise warning 'Sends are not atomic with the coordinator''s local tables until Citus knows its address.'
      using hint = 'Call citus_set_coordinator_host, and then run this script again.';
  end if;
end
$$;

create schema if not exists trunkline_workers;
grant usage on schema trunkline_workers to public;

-- These tables stay empty. A call goes to the worker that would store its queue's name in the first.
create table if not exists trunkline_workers.queue_names (queue_name text primary key);
select create_distributed_table('trunkline_workers.queue_names', 'queue_name', colocate_with => 'none')
where not exists (select from pg_dist_partition where logicalrelid = 'trunkline_workers.queue_names'::regclass);

create table if not exists trunkline_workers.on_coordinator (key integer primary key);
-- Citus would register an unknown coordinator as localhost.
select citus_add_local_table_to_metadata('trunkline_workers.on_coordinator')
where exists (select from pg_dist_node where groupid = 0);

create table if not exists trunkline_workers.on_workers (key integer primary key);

-- Makes Citus count this node as written to, so that it commits in two phases if another node is written to as well.
-- Citus does not count writes to a node's local tables, which on a worker include Trunkline's.
create or replace function trunkline_workers.show_write()
returns void
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_this_node integer;
  v_node integer;
  v_remote_key integer;
begin
  -- The node that opened an internal connection decides how it commits. A dump may be restored without Citus.
  if starts_with(current_setting('application_name'), 'citus_internal')
    or current_setting('transaction_read_only')::boolean
    or to_regclass('pg_dist_local_group') is null
  then
    return;
  end if;
  v_this_node := (select groupid from pg_dist_local_group);
  if v_this_node <> 0 then
    for v_key in 1..200 loop
      select groupid into v_node
      from pg_dist_placement
      where shardid = (select get_shard_id_for_distribution_column('trunkline_workers.on_workers', v_key));
      if v_node = v_this_node then
        delete from trunkline_workers.on_workers where key = v_key;
        return;
      elsif v_node <> 0 then
        v_remote_key := v_key;
      end if;
    end loop;
    -- This worker has no shard, so it writes to two other nodes. A delete from all shards would block other transactions.
    delete from trunkline_workers.on_workers where key = v_remote_key;
  end if;
  -- Workers get this table only from a registered coordinator.
  if to_regclass('trunkline_workers.on_coordinator') is not null then
    delete from trunkline_workers.on_coordinator;
  end if;
end
$$;

-- A worker gets its triggers once this table is distributed, so the function above has to exist first.
select create_distributed_table('trunkline_workers.on_workers', 'key', colocate_with => 'none', shard_count => 32)
where not exists (select from pg_dist_partition where logicalrelid = 'trunkline_workers.on_workers'::regclass);
-- A new worker needs a shard.
select rebalance_table_shards('trunkline_workers.on_workers', shard_transfer_mode => 'block_writes');

-- Without this check, a call that Citus runs on the coordinator would call itself forever. The coordinator cannot have
-- different functions instead, because citus_activate_node copies them to the worker.
create or replace function trunkline_workers.require_worker()
returns void
language plpgsql
as $$
begin
  if pg_catalog.citus_is_coordinator() then
    raise exception 'Citus has not taken the call to a worker.';
  end if;
end
$$;

-- Raises TQ009 if the queue lives on another worker than the one that gets its calls, as when a server has created it.
create or replace function trunkline_workers.refuse_twin(p_queue_name text, p_account_id text)
returns void
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_worker record;
begin
  select concat(nodename, ':', nodeport) as address, success, result into v_worker
  from run_command_on_workers(format(
    $query$select count(*) from trunkline.queues
    where name = %L and account_id = coalesce(nullif(%L, ''), (select account_id from trunkline.settings))
      and forwards_to is null$query$,
    p_queue_name, p_account_id
  ))
  where not (success and result = '0') and (nodename, nodeport) not in (
    select nodename, nodeport
    from pg_dist_shard_placement
    where shardid = (select get_shard_id_for_distribution_column('trunkline_workers.queue_names', p_queue_name))
  )
  order by success desc;
  if v_worker.success then
    raise exception 'The queue % already exists on the worker %, but the coordinator takes its calls to another.',
      p_queue_name, v_worker.address
      using errcode = 'TQ009',
        hint = format('To send to it here, run `trunkline queues forward %s --from <worker>` for each worker.', p_queue_name);
  elsif found then
    raise exception 'The queue % was not created, because the worker % cannot say whether it has one of that name: %',
      p_queue_name, v_worker.address, v_worker.result
      using errcode = 'object_not_in_prerequisite_state';
  end if;
end
$$;
