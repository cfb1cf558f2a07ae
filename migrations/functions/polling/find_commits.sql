-- Returns whether a set has more than p_limit ids after p_after, up to p_through.
create or replace function trunkline._has_more_ids(
  p_ids int8multirange,
  p_after bigint,
  p_through bigint,
  p_limit integer
)
returns boolean
language plpgsql
immutable
set search_path = pg_catalog, pg_temp
as $$
begin
  if p_through - greatest(p_after, lower(p_ids) - 1) <= p_limit then
    return false;
  end if;
  return p_limit < (
    select coalesce(sum(upper(part) - lower(part)), 0)
    from unnest(p_ids * multirange(int8range(p_after, p_through, '(]'))) as part
  );
end
$$;

-- Returns the transaction ids assigned so far that had not ended in the caller's snapshot, each plus p_offset.
create or replace function trunkline._running_transactions(p_offset bigint)
returns int8multirange
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_xmax constant xid8 := pg_snapshot_xmax(pg_current_snapshot());
  v_first_unlisted constant bigint := p_offset + v_xmax::text::bigint;
begin
  -- A snapshot lists no ids from its xmax on. age() counts up to the next id without assigning one.
  return multirange(int8range(v_first_unlisted, v_first_unlisted + greatest(age(v_xmax::xid), 0))) + (
    select coalesce(range_agg(int8range(p_offset + id::text::bigint, p_offset + id::text::bigint, '[]')), '{}')
    from pg_snapshot_xip(pg_current_snapshot()) as id
  );
end
$$;

-- Returns the queues that may have messages to receive because of commits since the previous call, as a JSON array of
-- {id, name}, or null. Only queues that the caller may receive from are included; name is null in other accounts.
--
-- unseen is the cursor, null at first: the set of count delta ids not read yet. A single position would miss
-- transactions that commit out of order. The result is a hint, so beyond the limits below it leaves commits to polling.
--
-- A large open transaction leaves many unseen ids, which every call would read in vain. They are parked instead: the
-- ids up to n are only read again when one of their possible owners, the transactions running at the time, has ended.
-- Clients of every release pass the cursor back as it is, so it holds this state too, as negative numbers: the n
-- numbers below v_origin, and v_origin plus the transaction id of each owner.
create or replace function trunkline._find_commits(
  inout unseen int8multirange,
  p_ignored_ids bigint[],
  out queues json
)
language plpgsql
stable
security definer
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
declare
  v_max_deltas constant integer := 10000;
  v_max_gaps constant integer := 100;
  v_max_reread constant integer := 500;
  v_origin constant bigint := -(1::bigint << 62);
  v_parked_through bigint := greatest(v_origin - lower(unseen), 0);
  v_owners int8multirange := unseen * multirange(int8range(v_origin, 0));
  v_running int8multirange;
  v_from_id bigint := 0;
  v_folded_through bigint;
  v_last_id bigint;
  v_seen int8multirange;
  v_queue_ids bigint[];
  v_filled_ids bigint[];
begin
  -- Most calls of an idle watcher end here, without reading a table.
  if lower(unseen) = pg_sequence_last_value('trunkline.count_deltas_id_seq') + 1 then
    return;
  end if;
  -- Finding the last id in the index would pass every uncommitted delta.
  select
    horizon.horizon_delta_id, greatest(horizon.horizon_delta_id, pg_sequence_last_value('trunkline.count_deltas_id_seq'))
  into v_folded_through, v_last_id
  from (select * from trunkline.commit_horizon order by version desc limit 1) as horizon;

  unseen := unseen * '{[0,)}';
  -- After a restore or a failover, the cursor can be ahead of the database.
  if unseen is null or greatest(upper('{(,)}' - unseen) - 1, v_parked_through) > v_last_id then
    unseen := multirange(int8range(v_folded_through + 1, null));
    v_parked_through := 0;
  end if;
  if lower(unseen) > v_last_id then
    return;
  end if;

  -- Unseen ids behind the horizon were either rolled back or folded.
  if lower(unseen) <= v_folded_through then
    v_queue_ids := array(
      select progress.queue_id from trunkline.queue_progress as progress where progress.folded_through >= lower(unseen)
    );
    v_filled_ids := v_queue_ids;
    unseen := unseen - multirange(int8range(null, v_folded_through, '(]'));
  end if;
  if trunkline._has_more_ids(unseen, 0, v_last_id, v_max_deltas) then
    unseen := unseen - multirange(int8range(lower(unseen) + v_max_deltas / 2, v_last_id - v_max_deltas / 2, '[]'));
  end if;
  if v_parked_through > 0 then
    v_running := trunkline._running_transactions(v_origin);
    if v_owners <@ v_running then
      v_from_id := v_parked_through + 1;
    end if;
    v_owners := v_owners * v_running;
  end if;

  select
    range_agg(int8range(delta.id, delta.id + 1)),
    v_queue_ids || array_agg(distinct delta.queue_id),
    v_filled_ids || array_agg(distinct delta.queue_id) filter (where delta.removed = 0)
  into v_seen, v_queue_ids, v_filled_ids
  from unnest(unseen * multirange(int8range(v_from_id, v_last_id + 1))) as gap
  cross join lateral (
    select *
    from trunkline.count_deltas as delta
    where delta.id >= lower(gap) and delta.id < upper(gap)
    order by delta.id
  ) as delta;
  unseen := unseen - coalesce(v_seen, '{}');

  -- Each rollback leaves a gap until the horizon passes it.
  if v_last_id - lower(unseen) > v_max_gaps then
    select range_agg(newest.gap) into unseen
    from (select gap from unnest(unseen) as gap order by gap desc limit v_max_gaps + 1) as newest;
  end if;
  -- A writer has its transaction id before it draws a delta id, so the owner of an unseen id is running by now.
  if trunkline._has_more_ids(unseen, v_parked_through, v_last_id, v_max_reread) then
    v_parked_through := v_last_id;
    v_owners := trunkline._running_transactions(v_origin);
  end if;
  if lower(unseen) <= v_parked_through then
    unseen := unseen + v_owners + multirange(int8range(v_origin - v_parked_through, v_origin));
  end if;

  if v_queue_ids is null or (cardinality(v_queue_ids) <= 100 and v_queue_ids <@ p_ignored_ids) then
    return;
  end if;

  select json_agg(json_build_object(
    'id', queue.id::text,
    'name', case when queue.account_id = (select trunkline._account_id()) then queue.name end
  ))
  into queues
  from trunkline.queues as queue
  where queue.id = any (v_queue_ids)
    and queue.id not in (select unnest(p_ignored_ids))
    -- Removing a FIFO message unblocks its group, and removing any message frees its slot.
    and (queue.is_fifo or trunkline._has_slots(queue) or queue.id in (select unnest(v_filled_ids)))
    and (
      pg_has_role((select trunkline._caller()), current_user, 'usage')
      or trunkline._is_granted(queue.account_id, queue.name, 'receive')
    );
end
$$;

-- Repeats _find_commits until it finds a queue or the time is up. Needs read committed isolation. It commits so that
-- it holds no table lock or old snapshot while it sleeps, which rules out a search_path and definer's privileges.
create or replace procedure trunkline._wait_for_commits(
  inout unseen int8multirange,
  p_ignored_ids bigint[],
  p_timeout interval,
  out queues json
)
language plpgsql
as $$
declare
  v_deadline constant timestamptz := pg_catalog.clock_timestamp() + p_timeout;
  v_snapshot text := '';
  v_found record;
  v_started_at timestamptz;
  v_busy_seconds double precision := 0;
  v_ignored boolean;
begin
  loop
    -- The snapshot changes whenever a writing transaction ends, and reading it touches no table.
    if pg_catalog.pg_current_snapshot()::text <> v_snapshot then
      v_snapshot := pg_catalog.pg_current_snapshot()::text;
      v_started_at := pg_catalog.clock_timestamp();
      v_found := trunkline._find_commits(unseen, p_ignored_ids);
      unseen := v_found.unseen;
      queues := v_found.queues;
      exit when queues is not null;
      commit;
      v_busy_seconds := v_busy_seconds + pg_catalog.date_part('epoch', pg_catalog.clock_timestamp() - v_started_at);
    end if;
    exit when pg_catalog.clock_timestamp() >= v_deadline;
    -- Backs off as unrelated commits use up CPU time. pg_sleep rounds up to 3 ms. `perform` would start the executor,
    -- which doubles the cost of waiting.
    v_ignored := pg_catalog.pg_sleep(least(greatest(0.0025, v_busy_seconds * 3), 0.025)) is null;
  end loop;
end
$$;
