-- Returns the largest message groups of a queue. Like the views, it serves whoever may execute it, in any account, and
-- shows nothing of a message's contents.
create or replace function trunkline.group_backlog(queue_name text, max_groups bigint default 100)
returns table (
  message_group_id text,
  visible bigint,
  in_flight bigint,
  delayed bigint,
  oldest_visible_age interval,
  limited_by text,
  is_estimate boolean
)
language plpgsql
stable
rows 100
security definer
set search_path = pg_catalog, pg_temp
as $$
#variable_conflict use_column
declare
  v_now constant timestamptz := clock_timestamp();
  v_account_id constant text := trunkline._account_id();
  v_queue trunkline.queues;
  v_limited_by text;
begin
  select * into v_queue from trunkline.queues where account_id = v_account_id and name = queue_name;
  if not found then
    -- The reporting views list the queues of every account. A query that calls this function for each of their rows
    -- would fail if the name of another account's queue raised an error.
    if exists (select from trunkline.queues where name = queue_name) then
      return;
    end if;
    perform trunkline._raise_queue_not_found(queue_name, null);
  elsif max_groups is null or max_groups not between 1 and 10000 then
    raise exception 'Value % for parameter max_groups is invalid. Reason: Must be between 1 and 10000.', max_groups
      using errcode = 'TQ012';
  end if;
  if v_queue.paused_at is null and trunkline._has_limits(v_queue) then
    v_limited_by := nullif(trunkline._report_reached_limit(v_queue.id, v_now), 'max_in_flight_per_group');
  end if;

  return query
  select
    group_id, visible, in_flight, delayed, age,
    case
      when visible = 0 and not is_estimate or v_queue.paused_at is not null then null
      when not trunkline._is_group_full(v_queue, group_id, v_now) then case when visible > 0 then v_limited_by end
      -- A sample can miss the few messages of a small group.
      when visible > 0 or trunkline._has_visible_message(v_queue, group_id, v_now) then 'max_in_flight_per_group'
    end,
    is_estimate
  from (
    select
      group_id,
      coalesce(sum(weight) filter (where state = 'visible'), 0)::bigint as visible,
      coalesce(sum(weight) filter (where state = 'in_flight'), 0)::bigint as in_flight,
      coalesce(sum(weight) filter (where state = 'delayed'), 0)::bigint as delayed,
      v_now - min(visible_at) filter (where state = 'visible') as age,
      bool_or(is_estimate) as is_estimate
    from trunkline._weighted_backlog(v_queue, v_now)
    where group_id is not null
    group by group_id
  ) as grouped
  order by visible + in_flight + delayed desc, group_id collate "C"
  limit max_groups;
end
$$;
