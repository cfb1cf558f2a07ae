-- Returns the noisy groups of a standard queue, in order, given those that were noisy until now. Null stands for none.
--
-- A group is large when it has more than a tenth, and at least thirty, of the visible messages or of those in flight.
-- It judges by samples: the first and the last thousand visible messages, and a thousand hidden ones.
--
-- While no group is noisy, the large ones become so, unless all groups are about equal and the backlog is short. While
-- some are, it takes more to join them, or a brief burst would put a tenant behind their whole backlog.
-- A group stays noisy until it falls below half of what makes it large. Messages without a group are never noisy.
create or replace function trunkline._judge_groups(
  p_queue trunkline.queues,
  p_progress trunkline.queue_progress,
  p_noisy_groups text[],
  p_now timestamptz
)
returns text[]
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_sample_size constant integer := 1000;
begin
  return (
    with sample as (
      select distinct id, group_id, false as is_in_flight
      from trunkline._ends_of_backlog(
        p_queue.id, trunkline._receive_start(p_progress, p_queue.message_retention_seconds), p_now, v_sample_size
      )
      union all
      select id, group_id, true
      from (
        select id, group_id, receive_count
        from trunkline.messages
        where queue_id = p_queue.id and visible_at > '-infinity' and visible_at > p_now
        order by visible_at
        limit v_sample_size
      ) as hidden
      where receive_count > 0
    ),
    counted as (
      select
        group_id,
        is_in_flight,
        count(*) as messages,
        sum(count(*)) over (partition by is_in_flight) as total,
        case when group_id = any (p_noisy_groups) then 0.5 else 1 end as factor
      from sample
      group by group_id, is_in_flight
    ),
    judged as (
      select
        group_id,
        case when group_id is null then 0 else sum(messages) end as messages,
        group_id is not null and bool_or(messages >= 30 * factor and messages > total * 0.1 * factor) as is_large,
        bool_or(not is_in_flight and messages >= 30 and messages > total / 2) as has_majority
      from counted
      group by group_id
    ),
    noisy as (
      select group_id
      from judged
      where is_large and case
        when p_noisy_groups is not null then group_id = any (p_noisy_groups) or has_majority
        -- Small numbers differ by a factor of two by chance.
        else (select max(messages) > 2 * min(messages) + 25 from judged)
          -- A long backlog would delay a tenant that has yet to send.
          or (select bool_and(is_large) and sum(messages) >= v_sample_size from judged)
      end
      union
      select unnest(trunkline._crowding_groups(p_queue.id, p_progress, p_now)) where p_noisy_groups is not null
    )
    select array_agg(group_id order by group_id) from noisy
  );
end
$$;

-- Returns the groups that crowd the preferred messages of a queue: those with more than a tenth of the first thousand,
-- when too many wait.
create or replace function trunkline._crowding_groups(
  p_queue_id bigint,
  p_progress trunkline.queue_progress,
  p_now timestamptz
)
returns text[]
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  if not trunkline._is_crowded(p_queue_id, p_progress, p_now) then
    return null;
  end if;
  return (
    select array_agg(counted.group_id)
    from (
      select sample.group_id, count(*) as messages, sum(count(*)) over () as of_messages
      from (
        select message.group_id
        from trunkline.messages as message
        where message.queue_id = p_queue_id
          and message.is_preferred
          and message.visible_at >= coalesce((p_progress).preferred_from, '-infinity')
          and message.visible_at <= p_now
        order by message.visible_at
        limit 1000
      ) as sample
      group by sample.group_id
    ) as counted
    where counted.group_id is not null and counted.messages > counted.of_messages * 0.1
  );
end
$$;

-- Returns whether so many preferred messages of a queue wait that they wait for each other: more than a tenth of the
-- visible messages, at least one thousand and at most ten thousand.
create or replace function trunkline._is_crowded(
  p_queue_id bigint,
  p_progress trunkline.queue_progress,
  p_now timestamptz
)
returns boolean
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  return exists (
    select
    from trunkline.messages as message
    where message.queue_id = p_queue_id
      and message.is_preferred
      and message.visible_at >= coalesce((p_progress).preferred_from, '-infinity')
      and message.visible_at <= p_now
    order by message.visible_at
    offset least(
      greatest(
        ((p_progress).added - (p_progress).removed - coalesce((p_progress).hidden_sample, 0)) / 10, 1000
      ),
      10000
    )
  );
end
$$;
