-- Returns the local time in an IANA zone. The colon makes PostgreSQL read the name from the time zone database alone.
-- Without it, CET would be an abbreviation that ignores daylight saving time, and UTC+2 would be west of Greenwich.
create or replace function trunkline._local_time(p_time_zone text, p_time timestamptz)
returns timestamp
language sql
immutable
return p_time at time zone (':' || p_time_zone);

create or replace function trunkline._utc_offset(p_time_zone text, p_time timestamptz)
returns interval
language sql
immutable
return trunkline._local_time(p_time_zone, p_time) - (p_time at time zone interval '0');

-- Returns the name of an IANA time zone, which defaults to UTC. Raises TQ012 for anything else.
create or replace function trunkline._require_time_zone(p_time_zone text)
returns text
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  if p_time_zone is null or p_time_zone = 'UTC' then
    return 'UTC';
  end if;
  -- The operating system's zone directory also holds files that are not IANA zones.
  if p_time_zone ~ '^[A-Za-z][A-Za-z0-9/_+-]{0,63}$'
    and lower(p_time_zone collate "C") !~ '^(?:posix|right/|localtime|factory)|//|/$'
  then
    begin
      if trunkline._local_time(trunkline._installed_time_zone(p_time_zone), statement_timestamp()) is not null then
        return p_time_zone;
      end if;
    exception when invalid_parameter_value then
      null;
    end;
  end if;
  raise exception 'Value "%" for parameter time_zone is invalid. Reason: %.',
    left(p_time_zone, 100), 'Must be the name of an IANA time zone, such as Europe/Berlin or UTC'
    using errcode = 'TQ012', hint = 'The view pg_timezone_names lists the zones.';
end
$$;

-- Returns the moment at which a zone changes its offset, given times before and after that change.
create or replace function trunkline._offset_change(p_time_zone text, p_before timestamptz, p_after timestamptz)
returns timestamptz
language plpgsql
immutable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_offset constant interval := trunkline._utc_offset(p_time_zone, p_before);
  -- Offsets change on whole seconds.
  v_before bigint := floor(extract(epoch from p_before));
  v_after bigint := floor(extract(epoch from p_after));
  v_middle bigint;
begin
  while v_after - v_before > 1 loop
    v_middle := v_before + (v_after - v_before) / 2;
    if trunkline._utc_offset(p_time_zone, to_timestamp(v_middle)) = v_offset then
      v_before := v_middle;
    else
      v_after := v_middle;
    end if;
  end loop;
  return to_timestamp(v_after);
end
$$;
