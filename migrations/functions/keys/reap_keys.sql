-- Checks up to p_limit keys that are due, from the time p_from on, and removes those that no message holds. Returns
-- the time from which the next call goes on; null at the end. Skips keys that are locked.
create or replace function trunkline._reap_message_keys(
  p_limit integer,
  p_from timestamptz default null,
  p_now timestamptz default null
)
returns timestamptz
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
declare
  v_now constant timestamptz := coalesce(p_now, clock_timestamp());
  v_key trunkline.message_keys;
  v_is_in_use boolean;
  v_count integer := 0;
  v_has_progressed boolean := false;
begin
  for v_key in
    select *
    from trunkline.message_keys as known
    where known.check_at > '-infinity' and known.check_at between coalesce(p_from, '-infinity') and v_now
    order by known.check_at
    limit p_limit
  loop
    v_count := v_count + 1;
    v_is_in_use := exists (select from trunkline._keyed_messages(v_key))
      or exists (select from trunkline._unfinished_messages(v_key));
    -- The lock of a key in use stays free, or a sender would take maintenance for another sender.
    perform from trunkline.message_keys as known
    where known.queue_id = v_key.queue_id
      and known.message_key = v_key.message_key
      and known.id = case when v_is_in_use then v_key.id else 0 end
    for update skip locked;
    continue when not found;
    v_has_progressed := true;

    if v_is_in_use then
      -- The interval doubles, so a backlog causes few writes.
      update trunkline.message_keys as known
      set check_at = v_now + greatest(v_now - known.first_sent_at, interval '5 minutes')
      where known.queue_id = v_key.queue_id and known.message_key = v_key.message_key and known.id = v_key.id;
      continue;
    end if;
    -- This finds nothing if the key has been used since the loop's snapshot.
    delete from trunkline.message_keys as known
    where known.queue_id = v_key.queue_id and known.message_key = v_key.message_key and known.id = v_key.id
      and known.unfinished_ids is not distinct from v_key.unfinished_ids;
    if found then
      delete from trunkline.message_keys as known
      where known.queue_id = v_key.queue_id and known.message_key = v_key.message_key and known.id = 0;
    end if;
  end loop;
  if v_count = p_limit and (v_has_progressed or v_key.check_at is distinct from p_from) then
    return v_key.check_at;
  end if;
  return null;
end
$$;
