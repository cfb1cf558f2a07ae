-- Returns messages of a queue by id: one row for each id, in order, of nulls where there is no message. Looks each id
-- up by the primary key, whatever the statistics say of the table.
create or replace function trunkline._find_messages(p_queue_id bigint, p_ids bigint[])
returns table (
  ordinality bigint,
  id bigint,
  tid tid,
  group_id text,
  receipt_nonce bytea,
  visible_at timestamptz,
  received_at timestamptz,
  sent_at timestamptz
)
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off
as $$
#variable_conflict use_column
begin
  return query
  select
    wanted.ordinality, found.id, found.tid, found.group_id, found.receipt_nonce, found.visible_at,
    found.received_at, found.sent_at
  from unnest(p_ids) with ordinality as wanted (id, ordinality)
  left join lateral (
    select
      message.id, message.ctid as tid, message.group_id, message.receipt_nonce, message.visible_at,
      message.received_at, message.sent_at
    from trunkline.messages as message
    where message.queue_id = p_queue_id and message.id = wanted.id
    limit 1
  ) as found on true
  order by wanted.ordinality;
end
$$;
