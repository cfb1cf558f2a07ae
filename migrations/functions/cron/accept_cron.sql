-- Returns the first run of a new schedule. Warns if its expression is easy to misread, and raises TQ012 if it has no
-- run after p_after.
create or replace function trunkline._accept_cron(p_cron text, p_time_zone text, p_after timestamptz)
returns timestamptz
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_first constant timestamptz := trunkline._next_cron_time(trunkline._parse_cron(p_cron), p_time_zone, p_after);
  v_warning constant text := trunkline._cron_warning(p_cron);
begin
  if v_first is null then
    raise exception 'The cron expression "%" is invalid. Reason: It never fires again in %. %.',
      p_cron, p_time_zone, 'Write a future date, and a time of day that daylight saving time does not skip'
      using errcode = 'TQ012';
  elsif v_warning is not null then
    raise warning '%', v_warning;
  end if;
  return v_first;
end
$$;
