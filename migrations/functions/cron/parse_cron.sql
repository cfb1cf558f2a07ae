create or replace function trunkline._refuse_cron_field(p_field text, p_text text, p_reason text)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  raise exception 'Value "%" for the % field of the cron expression is invalid. Reason: %.', p_text, p_field, p_reason
    using errcode = 'TQ012';
end
$$;

-- Returns the values of p_item, which is *, a value or a range, with an optional step. p_text is the whole field.
create or replace function trunkline._cron_range(p_field text, p_text text, p_item text, p_is_eventbridge boolean)
returns integer[]
language plpgsql
immutable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_min constant integer := case p_field
    when 'minute' then 0 when 'hour' then 0 when 'day-of-week' then p_is_eventbridge::integer when 'year' then 1970
    else 1
  end;
  v_max constant integer := case p_field
    when 'minute' then 59 when 'hour' then 23 when 'day-of-month' then 31 when 'month' then 12 when 'day-of-week' then 7
    else 2199
  end;
  v_size constant integer := v_max - v_min + 1;
  v_names constant text[] := case p_field
    when 'month' then '{JAN,FEB,MAR,APR,MAY,JUN,JUL,AUG,SEP,OCT,NOV,DEC}'
    when 'day-of-week' then '{SUN,MON,TUE,WED,THU,FRI,SAT}'
  end;
  v_range constant text := split_part(p_item, '/', 1);
  v_bound text;
  v_value integer;
  v_first integer;
  v_last integer;
  v_step integer;
  v_values integer[] := '{}';
begin
  if p_item ~ '^H(?:$|[(/])|~' then
    perform trunkline._refuse_cron_field(p_field, p_text, format(
      'Hashed and random values are not supported. Choose a value between %s and %s, or a step such as */2', v_min, v_max
    ));
  elsif p_item !~ '^(?:[*]|[0-9A-Z]{1,9}(?:-[0-9A-Z]{1,9})?)(?:/[0-9]{1,9})?$'
    or p_field = 'day-of-month' and p_item ~ '[LW]'
    or p_field = 'day-of-week' and p_item ~ 'L'
  then
    perform trunkline._refuse_cron_field(
      p_field, p_text, 'Expected *, a value or a range, with an optional /step, or a list of these' || case
        when p_item ~ '[^ -~]' then ', in ASCII characters'
        when p_field = 'day-of-month'
          then '. Write L for the last day, L-2 for two days before it, and 15W or LW for the nearest weekday'
        when p_field = 'day-of-week'
          then '. Write MON#1 to MON#5 for the first to fifth Monday of the month, and MON#L for the last'
        else ''
      end
    );
  end if;

  v_step := nullif(split_part(p_item, '/', 2), '')::integer;
  if v_step not between 1 and v_size then
    perform trunkline._refuse_cron_field(p_field, p_text, format('A step must be between 1 and %s', v_size) || case
      when v_step > 0 and p_field in ('minute', 'hour')
        then '. Write a longer one in the next field, as in "0 */2 * * *" for every two hours'
      else ''
    end);
  end if;

  foreach v_bound in array case v_range when '*' then array[v_min, v_max]::text[] else string_to_array(v_range, '-') end
  loop
    v_value := case
      when ltrim(v_bound, '0123456789') = '' then v_bound::integer
      else v_min + array_position(v_names, v_bound) - 1
    end;
    if v_value is null or v_value not between v_min and v_max then
      perform trunkline._refuse_cron_field(
        p_field, p_text,
        format('Values must be between %s and %s', v_min, v_max)
          || coalesce(', or ' || v_names[1] || ' to ' || v_names[cardinality(v_names)], '')
      );
    end if;
    v_first := coalesce(v_first, v_value);
    v_last := v_value;
  end loop;
  if v_step is not null and strpos(v_range, '-') = 0 then
    v_last := v_max;
  elsif p_field = 'day-of-week' and v_first > 0 and v_last = 0 then
    -- Sunday can also end a range, as in FRI-SUN.
    v_last := 7;
  elsif v_first > v_last and p_is_eventbridge and p_field <> 'year' then
    v_last := v_last + v_size;
  elsif v_first > v_last then
    perform trunkline._refuse_cron_field(p_field, p_text, format(
      'A range must run from the lower value to the higher one. Write %s', case p_field
        when 'year' then format('%s-%s', v_last, v_first)
        else format('two ranges, as in %s-%s,%s-%s', v_first, v_max, v_min, v_last)
      end
    ));
  end if;

  for v_number in v_first..v_last by coalesce(v_step, 1) loop
    v_values := array_append(v_values, v_min + (v_number - v_min) % v_size);
  end loop;
  return v_values;
end
$$;

-- Returns the values of one field. Those of the day fields are the bit positions that _parse_cron describes, plus 64
-- for W.
create or replace function trunkline._cron_values(p_field text, p_text text, p_is_eventbridge boolean)
returns integer[]
language plpgsql
immutable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_item text collate "C";
  v_match text[];
  v_offset integer;
  v_value integer;
  v_values integer[] := '{}';
begin
  foreach v_item in array string_to_array(upper(p_text collate "C"), ',') loop
    v_offset := 0;
    if p_text = '?' and p_field in ('day-of-month', 'day-of-week') then
      v_item := '*';
    elsif p_field = 'day-of-month' then
      if v_item ~ '^(?:[0-9]+|L|L-(?:[0-2]?[0-9]|30))W$' then
        v_offset := 64;
        v_item := left(v_item, -1);
      end if;
      v_match := regexp_match(v_item, '^(?:[$]|L(?:-([0-2]?[0-9]|30))?)$');
      if v_match is not null then
        v_values := array_append(v_values, v_offset + 32 + coalesce(v_match[1]::integer, 0));
        continue;
      end if;
    elsif p_field = 'day-of-week' then
      v_match := regexp_match(v_item, '^([0-9]|[A-Z]{3})(?:#([1-5])|#?L)$');
      if v_match is not null then
        v_offset := 7 * coalesce(v_match[2]::integer, 6);
        v_item := v_match[1];
      elsif v_item = 'L' and p_is_eventbridge then
        v_item := 'SAT';
      end if;
    end if;

    foreach v_value in array trunkline._cron_range(p_field, p_text, v_item, p_is_eventbridge) loop
      if p_field = 'day-of-week' then
        -- Sunday is 1 in EventBridge, and both 0 and 7 elsewhere.
        v_value := (v_value - p_is_eventbridge::integer) % 7;
      end if;
      v_values := array_append(v_values, v_offset + v_value);
    end loop;
  end loop;
  return v_values;
end
$$;

-- Returns a bit mask of the 64 values from p_first.
create or replace function trunkline._cron_mask(p_values integer[], p_first integer default 0)
returns bigint
language plpgsql
immutable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_mask bigint := 0;
  v_value integer;
begin
  foreach v_value in array p_values loop
    if v_value - p_first between 0 and 63 then
      v_mask := v_mask | (1::bigint << (v_value - p_first));
    end if;
  end loop;
  return v_mask;
end
$$;

-- Validates a cron expression, and returns these elements:
--
--   1, 2  Bit masks of the minutes and hours.
--   3     The days of the month. Bit 32 + n is n days before the last.
--   4     The months.
--   5     The days of the week, from 0 for Sunday. Bit 7 * n + day is the nth in the month, where 6 means the last.
--   6     1 if the times of day are fixed: at most one per hour, in fewer than 24 hours.
--   7     The days whose nearest weekday matches, laid out like element 3.
--   8...  The years in ascending order, unless every year matches.
--
-- A day matches if it is in any of the three masks of days.
create or replace function trunkline._parse_cron(p_cron text)
returns bigint[]
language plpgsql
immutable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_fields constant text[] := trunkline._cron_fields(p_cron);
  v_is_eventbridge constant boolean := cardinality(v_fields) = 6;
  v_minutes constant bigint := trunkline._cron_mask(trunkline._cron_values('minute', v_fields[1], v_is_eventbridge));
  v_hours constant bigint := trunkline._cron_mask(trunkline._cron_values('hour', v_fields[2], v_is_eventbridge));
  v_days integer[] := trunkline._cron_values('day-of-month', v_fields[3], v_is_eventbridge);
  v_months constant integer[] := trunkline._cron_values('month', v_fields[4], v_is_eventbridge);
  v_weekdays integer[] := '{}';
  v_years bigint[];
begin
  if not trunkline._is_cron_wildcard(v_fields[5]) then
    v_weekdays := trunkline._cron_values('day-of-week', v_fields[5], v_is_eventbridge);
    if trunkline._is_cron_wildcard(v_fields[3]) then
      v_days := '{}';
    end if;
  elsif v_days[1] > 28 then
    -- Compares the shortest month that has one of the days with the longest month that is allowed.
    if (select min(case when day % 64 < 32 then day % 64 else day % 32 + 1 end) from unnest(v_days) as day)
      > (select max(('{31,29,31,30,31,30,31,31,30,31,30,31}'::integer[])[month]) from unnest(v_months) as month)
    then
      perform trunkline._refuse_cron_field(
        'day-of-month', v_fields[3], 'None of the months has such a day, so the expression never fires'
      );
    end if;
  end if;
  if v_is_eventbridge and not trunkline._is_cron_wildcard(v_fields[6]) then
    v_years := array(select distinct unnest(trunkline._cron_values('year', v_fields[6], true)) order by 1);
  end if;
  return array[
    v_minutes, v_hours, trunkline._cron_mask(v_days), trunkline._cron_mask(v_months), trunkline._cron_mask(v_weekdays),
    (bit_count(v_minutes::bit(64)) = 1 and bit_count(v_hours::bit(64)) < 24)::integer,
    trunkline._cron_mask(v_days, 64)
  ] || v_years;
end
$$;
