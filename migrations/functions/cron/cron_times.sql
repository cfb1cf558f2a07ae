-- Returns the next times at which a cron expression fires, in order.
create or replace function trunkline.cron_times(
  cron text,
  time_zone text default null,
  after timestamptz default null,
  count bigint default null
)
returns setof timestamptz
language plpgsql
stable
security definer
rows 10
set search_path = pg_catalog, pg_temp
as $$
declare
  v_cron constant bigint[] := trunkline._parse_cron(cron);
  v_time_zone constant text := trunkline._require_time_zone(time_zone);
  v_count constant bigint := coalesce(count, 10);
  v_time timestamptz := coalesce(after, statement_timestamp());
begin
  if v_count not between 1 and 10000 then
    raise exception 'Value % for parameter count is invalid. Reason: Must be between 1 and 10000.', v_count
      using errcode = 'TQ012';
  elsif v_time < '0001-01-01 00:00+00' or v_time >= '10000-01-01 00:00+00' then
    raise exception 'The value for parameter after is invalid. Reason: Must be in the years 1 to 9999.'
      using errcode = 'TQ012';
  end if;
  for v_number in 1..v_count loop
    v_time := trunkline._next_cron_time(v_cron, v_time_zone, v_time);
    exit when v_time is null;
    return next v_time;
  end loop;
end
$$;
