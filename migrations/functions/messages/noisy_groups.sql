-- Returns the noisy groups of a queue, in order. Null when there is none.
create or replace function trunkline._noisy_groups(p_queue_id bigint)
returns text[]
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off
as $$
begin
  return (
    select array_agg(noisy.group_id order by noisy.group_id)
    from trunkline.noisy_groups as noisy
    where noisy.queue_id = p_queue_id
  );
end
$$;

-- Returns whether a message is received first, as it is stored: true or null. Messages without a group are, and while
-- there are no noisy groups none is. Becomes part of the statement that calls it, so it has no settings of its own.
create or replace function trunkline._is_preferred(p_group_id text, p_noisy_groups text[])
returns boolean
language sql
immutable
parallel safe
begin atomic
  select nullif(coalesce(p_group_id, '') <> all (p_noisy_groups), false);
end;
