-- Reading what a queue consists of at a bounded cost. No index has a standard message's group, since every send would
-- pay for it.

-- Returns a sample of a queue's p_stored messages. A message's weight is how many messages it stands for.
--
-- Queues share one sequence, so a queue's ids are dense in some ranges and absent from others. Each round divides the
-- ranges of the previous one in proportion to their estimated messages, and reads a short window in every part. The
-- first rounds only locate the messages. A window's position is a hash, so that it does not follow a pattern in the
-- traffic and the same messages give the same result.
create or replace function trunkline._sample_messages(p_queue_id bigint, p_stored bigint)
returns table (tid tid, weight double precision)
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
#variable_conflict use_column
declare
  v_parts_by_round constant integer[] := '{1, 100, 100, 500}';
  v_max_window constant integer := 40;
  v_share constant double precision := least(10000.0 / p_stored, 1);
  v_ranges int8range[] := array[int8range(0, 9223372036854775807)];
  v_sizes double precision[] := '{1}';
  v_total double precision := 1;
  v_parts integer;
  v_is_last boolean;
  v_tids tid[];
  v_weights double precision[];
begin
  foreach v_parts in array v_parts_by_round loop
    v_is_last := v_parts = v_parts_by_round[cardinality(v_parts_by_round)];
    with part as materialized (
      select
        lower(known.ids) + div((upper(known.ids) - lower(known.ids))::numeric * (number - 1), split.parts)::bigint as first_id,
        lower(known.ids) + div((upper(known.ids) - lower(known.ids))::numeric * number, split.parts)::bigint - 1 as last_id
      from unnest(v_ranges, v_sizes) as known (ids, size)
      cross join lateral (select ceil(v_parts * known.size / v_total)::integer as parts) as split
      cross join generate_series(1, split.parts) as number
    ),
    narrowed as materialized (
      select
        case when v_is_last then part.first_id else (
          select id from trunkline.messages
          where queue_id = p_queue_id and id between part.first_id and part.last_id
          order by id limit 1
        ) end as first_id,
        case when v_is_last then part.last_id else (
          select id from trunkline.messages
          where queue_id = p_queue_id and id between part.first_id and part.last_id
          order by id desc limit 1
        ) end as last_id
      from part
    ),
    probed as materialized (
      select
        int8range(narrowed.first_id, narrowed.last_id, '[]') as ids,
        found.tids,
        whole.width::double precision
          / case when found.messages = v_max_window then found.last_id - start.id + 1 else probe.width end as weight
      from narrowed
      cross join lateral (select narrowed.last_id - narrowed.first_id + 1 as width) as whole
      cross join lateral (select ceil(whole.width * v_share)::bigint as width) as probe
      cross join lateral (
        select narrowed.first_id + abs(hashint8extended(narrowed.first_id, 0) % (whole.width - probe.width + 1)) as id
      ) as start
      cross join lateral (
        select array_agg(ctid) as tids, count(*) as messages, max(id) as last_id
        from (
          select ctid, id from trunkline.messages
          where queue_id = p_queue_id and id >= start.id and id < start.id + probe.width
          order by id limit v_max_window
        ) as scanned
      ) as found
      where narrowed.first_id <= narrowed.last_id
    )
    select ranges.*, sampled.* into v_ranges, v_sizes, v_total, v_tids, v_weights
    from (
      -- A range whose window was empty still has a message.
      select array_agg(ids) as ranges, array_agg(size) as sizes, sum(size)
      from probed, greatest(cardinality(tids) * weight, 1) as size
    ) as ranges
    cross join (
      select array_agg(found.tid) as tids, array_agg(probed.weight) as weights
      from probed, unnest(probed.tids) as found (tid)
      where v_is_last
    ) as sampled;
  end loop;
  return query select * from unnest(v_tids, v_weights);
end
$$;

-- Returns a queue's unexpired messages without their contents, each with the number of messages that it stands for.
-- The first 10,000 visible and the first 10,000 hidden messages stand for themselves. If there are more, a sample stands
-- for the rest, and is_estimate is true in every row.
create or replace function trunkline._weighted_backlog(p_queue trunkline.queues, p_now timestamptz)
returns table (
  group_id text,
  state text,
  visible_at timestamptz,
  due_at timestamptz,
  weight double precision,
  is_estimate boolean
)
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off
as $$
#variable_conflict use_column
declare
  v_max_counted constant integer := 10000;
  v_stored constant bigint := (select added - removed from trunkline._queue_totals((p_queue).id));
  v_from timestamptz;
begin
  if v_stored <= 0 then
    return;
  end if;
  v_from := trunkline._message_low_water_mark(p_queue);
  return query
  with counted as materialized (
    (
      select ctid as tid, group_id, trunkline._message_state(message, p_now) as state,
        visible_at, trunkline._due_at(message) as due_at, sent_at
      from trunkline.messages as message
      where queue_id = (p_queue).id and visible_at > '-infinity' and visible_at between v_from and p_now
      order by visible_at
      limit v_max_counted
    )
    union all
    (
      select ctid, group_id, trunkline._message_state(message, p_now), visible_at, trunkline._due_at(message), sent_at
      from trunkline.messages as message
      where queue_id = (p_queue).id and visible_at > '-infinity' and visible_at > p_now
      order by visible_at
      limit v_max_counted
    )
  ),
  rest as materialized (
    select
      v_stored - count(*) as messages,
      v_stored > count(*) and v_max_counted in (
        count(*) filter (where state = 'visible'), count(*) filter (where state <> 'visible')
      ) as is_sampled
    from counted
  ),
  -- Unlike an anti-join, this cannot become a nested loop.
  sampled as materialized (
    select tid, max(weight) as weight
    from (
      select tid, weight from trunkline._sample_messages((p_queue).id, v_stored)
      union all
      select tid, null from counted
    ) as seen
    where (select is_sampled from rest)
    group by tid
    having every(weight is not null)
  )
  select group_id, state, visible_at, due_at, weight, (select is_sampled from rest)
  from (
    select group_id, state, visible_at, due_at, sent_at, 1 as weight from counted
    union all
    select found.*, sampled.weight * (select messages from rest) / (select sum(weight) from sampled)
    from sampled
    cross join lateral (
      select group_id, trunkline._message_state(message, p_now), visible_at, trunkline._due_at(message), sent_at
      from trunkline.messages as message
      where ctid = sampled.tid and queue_id + 0 = (p_queue).id
      limit 1
    ) as found
  ) as weighted
  where sent_at > p_now - make_interval(secs => (p_queue).message_retention_seconds);
end
$$;
