-- Limits how many messages consumers hold at once, in all and of one message group, and how many they receive per second.
-- Null removes a limit, and an omitted one stays as it is.
create or replace function trunkline.set_queue_limits(
  queue_name text,
  max_in_flight bigint default -2147483648,
  max_per_second double precision default -2147483648,
  max_in_flight_per_group bigint default -2147483648
)
returns void
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
begin
  perform trunkline._set_queue_limits(
    (trunkline._lock_queue(queue_name)).id, max_in_flight, max_per_second, max_in_flight_per_group
  );
end
$$;
