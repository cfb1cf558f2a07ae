-- The tokens of max_per_second. A receive spends one per message, and each is free again one period later. Like slots,
-- they are divided among lanes. A lane's lock covers two periods only, so an open transaction cannot keep its tokens.

-- Returns how many tokens a rate has: one second's worth, and at least one.
create or replace function trunkline._token_count(p_rate double precision)
returns integer
language sql
immutable
parallel safe
return greatest(floor(p_rate), 1)::integer;

-- The margin covers the varying time from a receive to a provider, which would otherwise see two bursts in one second.
-- It is wider at the low rates of such providers, where a process's first request is a large part of a burst. It is
-- narrower at high rates, where consumers take a while to get through a burst anyway.
create or replace function trunkline._token_period_seconds(p_rate double precision)
returns double precision
language sql
immutable
parallel safe
return trunkline._token_count(p_rate) / p_rate
  + case when p_rate between 2 and 20 then 0.1 when p_rate > 100 then 0.01 else 0.025 end;

-- Returns the number of the period that contains a time.
create or replace function trunkline._token_period(p_rate double precision, p_now timestamptz)
returns bigint
language sql
stable
parallel safe
return floor(date_part('epoch', p_now) / trunkline._token_period_seconds(p_rate))::bigint;

create or replace function trunkline._token_lane_count()
returns integer
language sql
immutable
parallel safe
return 16;

-- Keys repeat after 32 periods, which bounds the locks of a transaction that keeps receiving.
create or replace function trunkline._token_lane_key(p_queue_id bigint, p_lane integer, p_period bigint)
returns bigint
language sql
immutable
parallel safe
return hashint8extended(p_period % 32 * trunkline._token_lane_count() + p_lane, p_queue_id # 8390042714203095040);

-- Returns how many of a lane's tokens are spent, when the first is free again, and the last row numbers of this period
-- and the one before. The next period counts too, since another receive may have read the clock later. Inlined.
create or replace function trunkline._spent_tokens(p_queue_id bigint, p_lane integer, p_period bigint, p_now timestamptz)
returns table (tokens integer, first_free_at timestamptz, last_number integer, last_number_before integer)
language sql
stable
begin atomic
  select
    coalesce(sum(spent.tokens) filter (where spent.free_at > p_now), 0)::integer,
    min(spent.free_at) filter (where spent.free_at > p_now),
    coalesce(max(spent.number) filter (where spent.period = p_period), 0),
    coalesce(max(spent.number) filter (where spent.period = p_period - 1), 0)
  from trunkline.spent_tokens as spent
  where spent.queue_id = p_queue_id and spent.lane = p_lane and spent.period between p_period - 1 and p_period + 1;
end;

-- Finds unlocked lanes with p_wanted free tokens in all, or as many as there are. It locks nothing, so the result is
-- only an estimate. If there is none, free_at says when to look again.
create or replace function trunkline._find_tokens(
  p_queue trunkline.queues,
  p_wanted integer,
  p_except integer[],
  p_now timestamptz,
  out lanes integer[],
  out free integer,
  out free_at timestamptz
)
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_total constant integer := trunkline._token_count((p_queue).max_per_second);
  v_period constant bigint := trunkline._token_period((p_queue).max_per_second, p_now);
  v_lane integer;
  v_spent record;
begin
  lanes := '{}';
  free := 0;
  for v_step in 1..least(v_total, trunkline._token_lane_count()) loop
    v_lane := trunkline._lane_at(v_step, least(v_total, trunkline._token_lane_count()));
    if v_lane = any (p_except)
      or not trunkline._is_lane_unlocked(trunkline._token_lane_key((p_queue).id, v_lane, v_period))
      or not trunkline._is_lane_unlocked(trunkline._token_lane_key((p_queue).id, v_lane, v_period - 1))
    then
      -- Nothing announces a rollback.
      free_at := least(
        free_at, p_now + make_interval(secs => trunkline._token_period_seconds((p_queue).max_per_second) / 10)
      );
      continue;
    end if;
    select trunkline._lane_share(v_total, trunkline._token_lane_count(), v_lane) - spent.tokens as free, spent.first_free_at
    into v_spent
    from trunkline._spent_tokens((p_queue).id, v_lane, v_period, p_now) as spent;
    if v_spent.free > 0 then
      lanes := lanes || v_lane;
      free := least(free + v_spent.free, p_wanted);
      exit when free = p_wanted;
    end if;
    free_at := least(free_at, v_spent.first_free_at);
  end loop;
  if free > 0 then
    free_at := null;
  end if;
end
$$;

-- Spends up to p_wanted tokens, and returns how many. p_lanes comes from _find_tokens.
create or replace function trunkline._take_tokens(
  p_queue trunkline.queues,
  p_lanes integer[],
  p_wanted integer,
  p_now timestamptz
)
returns integer
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_period constant bigint := trunkline._token_period((p_queue).max_per_second, p_now);
  v_tried integer[] := '{}';
  v_taken integer := 0;
  v_lane integer;
  v_share integer;
  v_count integer;
begin
  while p_lanes <> '{}' loop
    foreach v_lane in array p_lanes loop
      -- The shared lock shows that nobody has uncommitted tokens from the previous period.
      continue when not pg_try_advisory_xact_lock_shared(trunkline._token_lane_key((p_queue).id, v_lane, v_period - 1));
      continue when not pg_try_advisory_xact_lock(trunkline._token_lane_key((p_queue).id, v_lane, v_period));
      v_share := trunkline._lane_share(
        trunkline._token_count((p_queue).max_per_second), trunkline._token_lane_count(), v_lane
      );
      -- Under repeatable read, a row that the snapshot does not show has the next number, and raises 40001.
      if current_setting('transaction_isolation') <> 'read committed' then
        insert into trunkline.spent_tokens (queue_id, lane, period, number, tokens, free_at)
        select (p_queue).id, v_lane, v_period - 1, spent.last_number_before + 1, 0, p_now
        from trunkline._spent_tokens((p_queue).id, v_lane, v_period, p_now) as spent
        on conflict do nothing;
      end if;
      insert into trunkline.spent_tokens (queue_id, lane, period, number, tokens, free_at)
      select
        (p_queue).id,
        v_lane,
        v_period,
        spent.last_number + 1,
        least(v_share - spent.tokens, p_wanted - v_taken),
        p_now + make_interval(secs => trunkline._token_period_seconds((p_queue).max_per_second))
      from trunkline._spent_tokens((p_queue).id, v_lane, v_period, p_now) as spent
      where spent.tokens < v_share
      on conflict do nothing
      returning tokens into v_count;
      v_taken := v_taken + coalesce(v_count, 0);
      if v_taken = p_wanted then
        return v_taken;
      end if;
    end loop;
    -- Other receives were faster.
    v_tried := v_tried || p_lanes;
    p_lanes := (trunkline._find_tokens(p_queue, p_wanted - v_taken, v_tried, p_now)).lanes;
  end loop;
  return v_taken;
end
$$;
