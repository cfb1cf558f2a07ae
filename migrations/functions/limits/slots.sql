-- The slots of max_in_flight. They are divided among lanes, and a receive fills a lane while it holds the lane's lock.

create or replace function trunkline._slot_lane_count()
returns integer
language sql
immutable
parallel safe
return 64;

create or replace function trunkline._slot_lane_key(p_queue_id bigint, p_lane integer)
returns bigint
language sql
immutable
parallel safe
return hashint4extended(p_lane, p_queue_id # 8317145136279478272);

-- Returns those of a lane's messages that nobody has deleted, given back or received again. Inlined.
create or replace function trunkline._slot_holders(p_lane trunkline.slot_lanes)
returns table (id bigint, receipt_nonce bytea, visible_at timestamptz)
language sql
stable
begin atomic
  select message.id, message.receipt_nonce, message.visible_at
  from unnest((p_lane).ids, (p_lane).receipt_nonces) as listed (id, receipt_nonce)
  cross join lateral (
    select found.id, found.receipt_nonce, found.visible_at
    from trunkline.messages as found
    where found.queue_id = (p_lane).queue_id and found.id = listed.id
    limit 1
  ) as message
  where message.receipt_nonce = listed.receipt_nonce;
end;

-- Returns a lane's current row, if it has one. Inlined.
create or replace function trunkline._latest_slot_lane(p_queue_id bigint, p_lane integer)
returns setof trunkline.slot_lanes
language sql
stable
begin atomic
  select *
  from trunkline.slot_lanes as latest
  where latest.queue_id = p_queue_id and latest.lane = p_lane
  order by latest.version desc
  limit 1;
end;

-- Finds unlocked lanes with p_wanted free slots in all, or as many as there are. It locks nothing, so the result is
-- only an estimate. has_inherited says whether lane -1 has rows.
create or replace function trunkline._find_slots(
  p_queue trunkline.queues,
  p_wanted integer,
  p_except integer[],
  p_now timestamptz,
  out lanes trunkline.open_lane[],
  out free integer,
  out has_inherited boolean
)
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_inherited bytea[];
  v_total integer := (p_queue).max_in_flight;
  v_lanes integer := least(v_total, trunkline._slot_lane_count());
  v_first trunkline.open_lane := row(trunkline._lane_at(0, v_lanes), null, null, null, null);
  v_spare constant integer := trunkline._lane_share(v_total, trunkline._slot_lane_count(), v_first.lane) - p_wanted;
begin
  -- Below the limit one lane is usually enough, and reading it alone is faster than starting the walk.
  if v_spare >= 0 and p_except = '{}' and trunkline._is_lane_unlocked(trunkline._slot_lane_key(p_queue.id, v_first.lane))
  then
    select latest.version, holders.ids, holders.nonces
    into v_first.version, v_first.ids, v_first.receipt_nonces
    from trunkline._latest_slot_lane(p_queue.id, v_first.lane) as latest
    cross join lateral (
      select array_agg(holder.id) as ids, array_agg(holder.receipt_nonce) as nonces
      from trunkline._slot_holders(latest) as holder
    ) as holders
    where not exists (select from trunkline.slot_lanes as listed where listed.queue_id = p_queue.id and listed.lane = -1);
    if found and coalesce(cardinality(v_first.ids), 0) <= v_spare then
      lanes := array[v_first];
      free := p_wanted;
      has_inherited := false;
      return;
    end if;
  end if;

  has_inherited := exists (
    select from trunkline.slot_lanes as listed where listed.queue_id = (p_queue).id and listed.lane = -1
  );
  if has_inherited then
    v_inherited := array(
      select holder.receipt_nonce
      from trunkline.slot_lanes as listed
      cross join lateral trunkline._slot_holders(listed) as holder
      where listed.queue_id = (p_queue).id and listed.lane = -1 and holder.visible_at > p_now
    );
    v_total := v_total - cardinality(v_inherited);
    v_lanes := least(v_total, v_lanes);
  end if;

  with recursive walk (step, slots, found_lane) as (
    select 0, 0, null::trunkline.open_lane
    union all
    select walk.step + 1, walk.slots + coalesce(next.slots, 0), next.found_lane
    from walk
    left join lateral (
      select
        tried.share - holders.held as slots,
        row(tried.lane, latest.version, holders.ids, holders.nonces, holders.lapsed)::trunkline.open_lane as found_lane
      from (
        select lane, trunkline._lane_share(v_total, trunkline._slot_lane_count(), lane) as share
        from (select trunkline._lane_at(walk.step, v_lanes) as lane) as chosen
        where lane <> all (p_except) and trunkline._is_lane_unlocked(trunkline._slot_lane_key((p_queue).id, lane))
        offset 0
      ) as tried
      left join lateral trunkline._latest_slot_lane((p_queue).id, tried.lane) as latest on true
      cross join lateral (
        select
          count(*) filter (where holder.visible_at > p_now)::integer as held,
          array_agg(holder.id) as ids,
          array_agg(holder.receipt_nonce) as nonces,
          array_agg(holder.id) filter (where holder.visible_at <= p_now) as lapsed
        from trunkline._slot_holders(latest) as holder
        where holder.receipt_nonce not in (select unnest(v_inherited))
      ) as holders
      where holders.held < tried.share
    ) as next on true
    where walk.step < v_lanes and walk.slots < p_wanted
  )
  select array_agg(walk.found_lane) filter (where (walk.found_lane).lane is not null), least(max(walk.slots), p_wanted)
  into lanes, free
  from walk;
end
$$;

-- Returns those of the messages that no other transaction has locked. One whose timeout has ended keeps its slot while
-- it is locked, because that transaction may be handling it or extending the timeout.
create or replace function trunkline._unlocked_messages(p_queue_id bigint, p_ids bigint[], p_now timestamptz)
returns bigint[]
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_ids bigint[];
begin
  v_ids := array(
    select message.id
    from unnest(p_ids) as given (id)
    cross join lateral (
      select found.id
      from trunkline.messages as found
      where found.queue_id = p_queue_id and found.id = given.id and found.visible_at <= p_now
      limit 1
      for share skip locked
    ) as message
  );
  -- Rolling back this block releases the locks.
  raise no_data_found;
exception when no_data_found then
  return v_ids;
end
$$;

-- Returns how many messages in lane -1 still hold a slot, and deletes the rows that list none.
create or replace function trunkline._settle_inherited_slots(p_queue_id bigint, p_now timestamptz)
returns integer
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_row record;
  v_total integer := 0;
begin
  for v_row in
    select listed.ctid as tid, holders.*
    from trunkline.slot_lanes as listed
    cross join lateral (
      select count(*) as held, array_agg(holder.id) filter (where holder.visible_at <= p_now) as lapsed
      from trunkline._slot_holders(listed) as holder
    ) as holders
    where listed.queue_id = p_queue_id and listed.lane = -1
  loop
    if v_row.lapsed is not null then
      v_row.held := v_row.held - cardinality(trunkline._unlocked_messages(p_queue_id, v_row.lapsed, p_now));
    end if;
    v_total := v_total + v_row.held;
    if v_row.held = 0 then
      delete from trunkline.slot_lanes as listed
      where listed.queue_id + 0 = p_queue_id
        and listed.ctid = (
          select found.ctid
          from trunkline.slot_lanes as found
          where found.ctid = v_row.tid and found.queue_id + 0 = p_queue_id
          for update skip locked
        );
    end if;
  end loop;
  return v_total;
end
$$;

-- Takes a slot for each of the leading messages in p_ids, and returns how many got one. p_lanes and p_has_inherited
-- come from _find_slots. A slot that is taken for a message which is then not received is free, as no nonce matches.
create or replace function trunkline._take_slots(
  p_queue trunkline.queues,
  p_lanes trunkline.open_lane[],
  p_has_inherited boolean,
  p_ids bigint[],
  p_nonce_seed bytea,
  p_now timestamptz
)
returns integer
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_total integer := (p_queue).max_in_flight;
  v_tried integer[];
  v_taken integer := 0;
  v_lane trunkline.open_lane;
  v_count integer;
  v_id bigint;
begin
  if p_has_inherited then
    v_total := greatest(v_total - trunkline._settle_inherited_slots((p_queue).id, p_now), 0);
  end if;
  while p_lanes is not null loop
    foreach v_lane in array p_lanes loop
      continue when not pg_try_advisory_xact_lock(trunkline._slot_lane_key((p_queue).id, v_lane.lane));
      if v_lane.lapsed_ids is not null then
        select array_agg(holder.id), array_agg(holder.nonce)
        into v_lane.ids, v_lane.receipt_nonces
        from unnest(v_lane.ids, v_lane.receipt_nonces) as holder (id, nonce)
        where holder.id not in (select unnest(trunkline._unlocked_messages((p_queue).id, v_lane.lapsed_ids, p_now)));
      end if;
      v_count := least(
        trunkline._lane_share(v_total, trunkline._slot_lane_count(), v_lane.lane) - coalesce(cardinality(v_lane.ids), 0),
        cardinality(p_ids) - v_taken
      );
      continue when v_count <= 0;

      foreach v_id in array p_ids[v_taken + 1:v_taken + v_count] loop
        v_lane.ids := v_lane.ids || v_id;
        v_lane.receipt_nonces := v_lane.receipt_nonces
          || trunkline._receipt_nonce((p_queue).receipt_key, p_nonce_seed, v_id);
      end loop;
      -- If the lane has changed since it was read, these write nothing, or raise 40001 under repeatable read.
      if v_lane.version is null then
        with anchor as (
          insert into trunkline.slot_lanes (queue_id, lane, version, ids, receipt_nonces)
          values ((p_queue).id, v_lane.lane, 0, '{}', '{}')
          on conflict do nothing
          returning queue_id, lane
        )
        insert into trunkline.slot_lanes (queue_id, lane, version, ids, receipt_nonces)
        select anchor.queue_id, anchor.lane, 1, v_lane.ids, v_lane.receipt_nonces from anchor;
      else
        update trunkline.slot_lanes as listed
        set version = listed.version + 1, ids = v_lane.ids, receipt_nonces = v_lane.receipt_nonces
        where listed.queue_id = (p_queue).id and listed.lane = v_lane.lane and listed.version = v_lane.version;
      end if;
      if found then
        v_taken := v_taken + v_count;
        if v_taken = cardinality(p_ids) then
          return v_taken;
        end if;
      end if;
    end loop;
    -- Other receives were faster.
    v_tried := v_tried || array(select tried.lane from unnest(p_lanes) as tried);
    p_lanes := (trunkline._find_slots(p_queue, cardinality(p_ids) - v_taken, v_tried, p_now)).lanes;
  end loop;
  return v_taken;
end
$$;

-- Lists the messages in flight in lane -1, unless they are there already. They then count against the limit as a
-- whole instead of against a lane's share. The caller has locked the queue.
create or replace function trunkline._inherit_slots(p_queue_id bigint, p_now timestamptz)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  insert into trunkline.slot_lanes (queue_id, lane, version, ids, receipt_nonces)
  select
    p_queue_id,
    -1,
    held.part + coalesce((select latest.version + 1 from trunkline._latest_slot_lane(p_queue_id, -1) as latest), 0),
    array_agg(held.id),
    array_agg(held.receipt_nonce)
  from (
    -- Small rows, so that one slow message does not keep a long list alive.
    select message.id, message.receipt_nonce, row_number() over (order by message.visible_at) / 50 as part
    from trunkline.messages as message
    where message.queue_id = p_queue_id
      and message.visible_at > '-infinity'
      and message.visible_at > p_now
      and message.receipt_nonce is not null
      and message.receipt_nonce not in (
        select unnest(listed.receipt_nonces)
        from trunkline.slot_lanes as listed
        where listed.queue_id = p_queue_id and listed.lane = -1
      )
  ) as held
  group by held.part;
end
$$;
