-- Runs one batch of the task 'find noisy groups'. A round examines each queue once, and skips its full groups. Queues
-- with more to do get extra rounds until the next full one is due, so that a large queue cannot delay the others.
-- A round of thousands of queues outlasts the interval, so queues with a burst then go ahead once per interval.
create or replace function trunkline._examine_queues(
  p_limit integer,
  p_interval_ms integer,
  p_state jsonb,
  out has_more boolean,
  out pause_ms integer,
  out state jsonb
)
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_now constant timestamptz := clock_timestamp();
  v_interval constant interval := p_interval_ms * interval '1 millisecond';
  v_listed_at timestamptz;
  v_reordered_at timestamptz;
  v_waiting bigint[];
  v_unfinished bigint[];
  v_has_more boolean;
begin
  select * into v_listed_at, v_reordered_at, v_waiting, v_unfinished
  from jsonb_to_record(p_state)
    as previous (listed_at timestamptz, reordered_at timestamptz, waiting bigint[], unfinished bigint[]);
  if coalesce(v_waiting, '{}') = '{}' then
    if v_unfinished <> '{}' and v_listed_at between v_now - v_interval and v_now then
      v_waiting := v_unfinished;
    else
      v_waiting := array(select trunkline._queues_to_examine());
      v_listed_at := v_now;
    end if;
    v_unfinished := '{}';
  elsif greatest(v_listed_at, v_reordered_at) not between v_now - v_interval and v_now then
    v_waiting := trunkline._queues_with_bursts(v_now) || v_waiting;
    v_reordered_at := v_now;
  end if;

  -- A write ends the batch, which releases that queue's locks.
  while v_waiting <> '{}' loop
    v_has_more := trunkline._find_noisy_groups(v_waiting[1], p_limit);
    if trunkline._skip_groups(v_waiting[1], p_limit) or v_has_more then
      v_unfinished := v_unfinished || v_waiting[1];
    end if;
    v_waiting := v_waiting[2:];
    exit when pg_current_xact_id_if_assigned() is not null or clock_timestamp() > v_now + interval '50 milliseconds';
  end loop;

  has_more := v_waiting <> '{}' or v_unfinished <> '{}';
  pause_ms := case
    when v_waiting <> '{}' then 1
    when has_more then 20
    else least(greatest(1, 1000 * extract(epoch from v_listed_at + v_interval - clock_timestamp())), p_interval_ms)
  end;
  state := jsonb_build_object(
    'listed_at', v_listed_at, 'reordered_at', v_reordered_at, 'waiting', v_waiting, 'unfinished', v_unfinished
  );
end
$$;
