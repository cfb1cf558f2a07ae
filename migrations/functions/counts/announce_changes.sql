-- How far ahead the library's idle checks look. Until then, they skip a queue that has no new count delta.
create or replace function trunkline._look_ahead_seconds()
returns integer
language sql
immutable
return 10;

-- Makes the queue's long polls look again when this transaction commits. They watch only the count deltas, so a change
-- that can make a message due must call this, unless it writes a delta of its own. Otherwise the message waits for the
-- end of the look-ahead. test/sql/counts/wake-ups.integration.test.ts checks that rule.
create or replace function trunkline._wake_polls(p_queue_id bigint)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  insert into trunkline.count_deltas (queue_id, added, removed) values (p_queue_id, 0, 0);
end
$$;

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
