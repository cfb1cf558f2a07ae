-- Returns the queues for which this database depends on another one, or may: forwarding queues, queues that are moving,
-- both sides of each redrive policy whose dead-letter queue has no home here, and subscribed queues that are missing.
create or replace function trunkline._shared_queues()
returns table (account_id text, name text)
language sql
stable
set search_path = pg_catalog, pg_temp
as $$
  select ltrim(queue.account_id, '/'), queue.name
  from trunkline.queues as queue
  where num_nonnulls(queue.forwards_to, queue.moves_from, queue.moves_to) > 0
  union
  select source.account_id, unnest(array[source.name, split_part(source.dead_letter_target_arn, ':', 6)])
  from trunkline.queues as source
  where source.dead_letter_target_arn is not null
    and not exists (
      select
      from trunkline.queues as target
      where target.account_id = source.account_id
        and target.name = split_part(source.dead_letter_target_arn, ':', 6)
        and target.forwards_to is null
    )
  union
  select subscription.queue_account_id, target.name
  from trunkline.subscriptions as subscription
  cross join unnest(array[subscription.queue_name, subscription.dead_letter_queue_name]) as target (name)
  where target.name is not null
    and not exists (
      select
      from trunkline.queues as queue
      where queue.account_id = subscription.queue_account_id and queue.name = target.name
    )
$$;

-- Returns what this database has under a queue's name. src/engine/routing/places.ts describes the members.
create or replace function trunkline._places(p_account_id text, p_name text)
returns setof jsonb
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
begin
  return query
  select jsonb_strip_nulls(jsonb_build_object(
    'role', case
      when queue.forwards_to is null then 'home'
      when queue.account_id = p_account_id then 'route'
      else 'retired'
    end,
    'id', queue.id::text,
    'version', queue.xmin::text,
    'columnsHash', sha256(convert_to(coalesce(queue.home_columns, trunkline._home_columns(queue))::text, 'UTF8')),
    'forwardsTo', queue.forwards_to,
    'movesTo', queue.moves_to,
    'movesFrom', queue.moves_from,
    'detourId', queue.detour_id::text,
    'deadLettersTo', (
      select target.forwards_to
      from trunkline.queues as target
      where target.account_id = p_account_id and target.name = split_part(queue.dead_letter_target_arn, ':', 6)
    ),
    'move', (
      select case
        when move.handover_id is not null then 'handing over'
        when move.copy_until_id is not null then 'copying'
        else 'draining'
      end
      from trunkline.queue_moves as move
      where move.queue_id = queue.id
    ),
    'isKept', case when queue.account_id <> p_account_id then
      extract(epoch from now() - queue.modified_at) < (queue.home_columns -> 'message_retention_seconds')::integer
        and trunkline._has_waiting_messages(queue.id, 9223372036854775807)
    end,
    'relay', case
      when queue.is_relay then 'open'
      when not queue.is_fifo or queue.relayed_until_id is null then null
      when trunkline._has_waiting_messages(queue.id, queue.relayed_until_id) then 'draining'
    end
  ))
  from trunkline.queues as queue
  where queue.account_id in (p_account_id, '//' || p_account_id) and queue.name = p_name
  order by queue.account_id <> p_account_id;
  if not found and (
    exists (select from trunkline._list_dead_letter_source_queues(p_account_id, p_name, null, 1))
    or exists (
      select
      from trunkline.subscriptions as subscription
      where subscription.queue_account_id = p_account_id
        and p_name in (subscription.queue_name, subscription.dead_letter_queue_name)
    )
  ) then
    return next '{"role": "wanted"}';
  end if;
end
$$;
