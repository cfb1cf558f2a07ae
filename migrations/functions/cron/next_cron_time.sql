-- Returns the distance from bit p_from of a mask to the next bit that is set: 0 for that bit itself, or 64 if none is.
create or replace function trunkline._bits_to_next(p_mask bigint, p_from integer)
returns integer
language sql
immutable
return bit_count((((p_mask >> p_from) & -(p_mask >> p_from)) - 1)::bit(64))::integer;

-- Returns a bit mask of the days of a month that match the result of _parse_cron. p_month is its first day.
create or replace function trunkline._cron_days(p_cron bigint[], p_month timestamp)
returns bigint
language plpgsql
immutable
strict
set search_path = pg_catalog, pg_temp
as $$
declare
  v_length constant integer := date_part('day', p_month + interval '1 month -1 day');
  v_first_weekday constant integer := date_part('dow', p_month);
  -- Multiplying by this repeats seven bits six times.
  v_weeks constant bigint := x'810204081'::bigint;
  v_days bigint :=
    (p_cron[3] | ((((p_cron[5] & 127) * v_weeks) >> v_first_weekday) << 1)) & ((2::bigint << v_length) - 1);
  v_weekday integer;
begin
  -- Only L, W and # need the loop.
  if (p_cron[3] >> 32) | (p_cron[5] >> 7) | p_cron[7] = 0 then
    return v_days;
  end if;
  for v_day in 1..v_length loop
    v_weekday := (v_first_weekday + v_day - 1) % 7;
    if (
      (p_cron[3] >> (32 + v_length - v_day))
      | (p_cron[5] >> (7 * ((v_day + 6) / 7) + v_weekday))
      | case when v_day + 7 > v_length then p_cron[5] >> (42 + v_weekday) else 0 end
    ) & 1 = 1 then
      v_days := v_days | (1::bigint << v_day);
    end if;
    if ((p_cron[7] >> v_day) | (p_cron[7] >> (32 + v_length - v_day))) & 1 = 1 then
      -- The nearest weekday is never in another month.
      v_days := v_days | (1::bigint << (v_day + case v_weekday
        when 6 then case v_day when 1 then 2 else -1 end
        when 0 then case v_day when v_length then -2 else 1 end
        else 0
      end));
    end if;
  end loop;
  return v_days;
end
$$;

-- Returns the first wall-clock time after p_after that matches the result of _parse_cron, or infinity. Each step skips
-- to the next year, month, day, hour or minute that can match.
create or replace function trunkline._next_cron_match(p_cron bigint[], p_after timestamp)
returns timestamp
language plpgsql
immutable
strict
set search_path = pg_catalog, pg_temp
as $$
declare
  v_time timestamp := date_trunc('minute', p_after) + interval '1 minute';
  v_skip integer;
  v_year integer;
begin
  loop
    v_skip := trunkline._bits_to_next(p_cron[4] | (p_cron[4] << 12), date_part('month', v_time)::integer);
    if v_skip > 0 then
      v_time := date_trunc('month', v_time) + make_interval(months => v_skip);
    end if;
    if cardinality(p_cron) > 7 and date_part('year', v_time)::bigint <> all (p_cron[8:]) then
      v_year := (select min(year) from unnest(p_cron[8:]) as year where year > date_part('year', v_time));
      if v_year is null then
        return 'infinity';
      end if;
      v_time := make_date(v_year, 1, 1);
      continue;
    end if;
    v_skip := trunkline._bits_to_next(
      trunkline._cron_days(p_cron, date_trunc('month', v_time)), date_part('day', v_time)::integer
    );
    if v_skip = 64 then
      v_time := date_trunc('month', v_time) + interval '1 month';
      continue;
    elsif v_skip > 0 then
      v_time := date_trunc('day', v_time) + make_interval(days => v_skip);
    end if;
    v_skip := trunkline._bits_to_next(p_cron[2], date_part('hour', v_time)::integer);
    if v_skip = 64 then
      v_time := date_trunc('day', v_time) + interval '1 day';
      continue;
    elsif v_skip > 0 then
      v_time := date_trunc('hour', v_time) + make_interval(hours => v_skip);
    end if;
    v_skip := trunkline._bits_to_next(p_cron[1], date_part('minute', v_time)::integer);
    if v_skip < 64 then
      return v_time + make_interval(mins => v_skip);
    end if;
    v_time := date_trunc('hour', v_time) + interval '1 hour';
  end loop;
end
$$;

-- Returns the first time after p_after at which the result of _parse_cron fires, or null if it never fires again. A
-- fixed time of day fires at the end of a gap that skips it, and only the first time if it repeats. Other expressions
-- fire whenever the wall clock matches.
--
-- Assumes that a zone's offset changes at most once in 24 hours. Intervals are in hours, since adding days to a
-- timestamptz depends on the session's time zone.
create or replace function trunkline._next_cron_time(p_cron bigint[], p_time_zone text, p_after timestamptz)
returns timestamptz
language plpgsql
immutable
strict
set search_path = pg_catalog, pg_temp
as $$
declare
  v_zone constant text := trunkline._installed_time_zone(p_time_zone);
  v_is_fixed constant boolean := p_cron[6] = 1;
  v_instant constant interval := interval '1 microsecond';
  v_from timestamptz := p_after;
  v_offset interval := trunkline._utc_offset(v_zone, p_after);
  v_local timestamp := trunkline._local_time(v_zone, p_after);
  v_set_back interval;
  v_match timestamp;
  v_time timestamptz;
  v_until timestamptz;
  v_changes integer := 0;
begin
  if v_is_fixed then
    v_set_back := trunkline._utc_offset(v_zone, p_after - interval '24 hours') - v_offset;
    -- While the wall clock repeats itself, start from the latest time that it has shown.
    if v_set_back > interval '0' and trunkline._utc_offset(v_zone, p_after - v_set_back) <> v_offset then
      v_local := trunkline._local_time(
        v_zone, trunkline._offset_change(v_zone, p_after - interval '24 hours', p_after) - v_instant
      );
    end if;
  end if;
  v_match := trunkline._next_cron_match(p_cron, v_local);
  -- An expression can match only times that are skipped, such as every minute of the hour that is lost each spring.
  while v_changes < 100 loop
    v_time := (v_match - v_offset) at time zone interval '0';
    v_until := least(v_time, v_from + interval '24 hours');
    if trunkline._utc_offset(v_zone, v_until) <> v_offset then
      v_changes := v_changes + 1;
      v_from := trunkline._offset_change(v_zone, v_from, v_until);
      v_local := trunkline._local_time(v_zone, v_from);
      if not v_is_fixed then
        v_match := trunkline._next_cron_match(p_cron, v_local - v_instant);
      elsif v_match < v_local then
        return v_from;
      end if;
    elsif v_time in (v_until, 'infinity') then
      return nullif(v_time, 'infinity');
    else
      -- No change of offset has exceeded 24 hours, so those long before the match do not matter.
      v_from := greatest(v_until, v_time - interval '48 hours');
    end if;
    v_offset := trunkline._utc_offset(v_zone, v_from);
  end loop;
  return null;
end
$$;

-- Returns the last time after p_after, and at or before p_until, at which the result of _parse_cron fires, or null.
-- It bisects the period, so a year of missed runs takes a few dozen steps.
create or replace function trunkline._latest_cron_time(
  p_cron bigint[],
  p_time_zone text,
  p_after timestamptz,
  p_until timestamptz
)
returns timestamptz
language plpgsql
immutable
strict
set search_path = pg_catalog, pg_temp
as $$
declare
  v_latest timestamptz;
  -- Nothing fires between this time and p_until.
  v_end timestamptz := p_until;
  v_middle timestamptz;
  v_next timestamptz;
begin
  loop
    v_next := trunkline._next_cron_time(p_cron, p_time_zone, coalesce(v_latest, p_after));
    if v_next is null or v_next > p_until then
      return v_latest;
    end if;
    v_latest := v_next;
    v_middle := v_latest + make_interval(secs => date_part('epoch', v_end - v_latest) / 2);
    v_next := trunkline._next_cron_time(p_cron, p_time_zone, v_middle);
    if v_next is null or v_next > p_until then
      v_end := v_middle;
    else
      v_latest := v_next;
    end if;
  end loop;
end
$$;
