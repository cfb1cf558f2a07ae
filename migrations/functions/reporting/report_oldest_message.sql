-- Returns when the oldest message that is not delayed was sent or became a dead letter, and the earliest send among the
-- messages that it looks at.
--
-- IDs are nearly in the order of age. The scan starts at the sample's mark, so that it passes few dead rows. A dead
-- letter keeps its ID and can land behind that mark, so the message that has been visible longest is a candidate too.
create or replace function trunkline._find_oldest_message(
  p_queue trunkline.queues,
  p_now timestamptz,
  out arrived_at timestamptz,
  out sent_at timestamptz
)
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
#variable_conflict use_column
declare
  v_max_delayed constant integer := 500;
  v_from_id constant bigint := coalesce((trunkline._latest_statistics(p_queue)).first_message_id, 0);
  v_visible_from constant timestamptz := trunkline._message_low_water_mark(p_queue);
begin
  with stored as not materialized (
    select id, visible_at, sent_at, received_at, dead_lettered_at from trunkline.messages where queue_id = p_queue.id
  ),
  first as (
    select * from (select * from stored where id >= v_from_id order by id limit v_max_delayed) as front
    where visible_at <= p_now or received_at is not null
    limit 1
  )
  select min(coalesce(dead_lettered_at, sent_at)), min(sent_at) into arrived_at, sent_at
  from (
    select * from first
    union all (
      select * from stored where visible_at > '-infinity' and visible_at between v_visible_from and p_now
      order by visible_at limit 1
    )
    union all (
      -- Behind many delayed messages, the next ones to time out have to do.
      select *
      from (
        select * from stored where visible_at > '-infinity' and visible_at > p_now order by visible_at limit 100
      ) as hidden
      where received_at is not null and not exists (select from first)
    )
  ) as candidate;
end
$$;

create or replace function trunkline._report_oldest_message_age(p_queue_id bigint, p_now timestamptz)
returns interval
language plpgsql
stable
security definer
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
begin
  return (
    select p_now - (trunkline._find_oldest_message(trunkline._require_queue(p_queue_id), p_now)).arrived_at
    from trunkline._queue_totals(p_queue_id) as totals
    where totals.added > totals.removed
  );
end
$$;
