-- How far ahead the library's idle checks look. Until then, they skip a queue that has no new count delta.
create or replace function trunkline._look_ahead_seconds()
returns integer
language sql
immutable
return 10;

-- Returns whether new visibility timeouts need a count delta to wake long polls: a timeout of zero does, and so does
-- one that is shortened to end within the idle checks' look-ahead. Call it before the messages are updated.
create or replace function trunkline._must_announce_timeouts(
  p_queue_id bigint,
  p_tids tid[],
  p_seconds integer[],
  p_outcomes text[],
  p_now timestamptz
)
returns boolean
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  if (trunkline._look_ahead_seconds() > any (p_seconds)) is not true then
    return false;
  end if;
  return exists (
    select
    from unnest(p_tids, p_seconds, p_outcomes) as handle (tid, seconds, outcome)
    cross join lateral (
      select visible_at from trunkline.messages where ctid = handle.tid and queue_id + 0 = p_queue_id limit 1
    ) as message
    where handle.outcome = 'changed'
      and handle.seconds < trunkline._look_ahead_seconds()
      and (handle.seconds = 0 or p_now + make_interval(secs => handle.seconds) < message.visible_at)
  );
end
$$;
