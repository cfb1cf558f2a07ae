-- A transaction that receives from a queue with limits holds one of 64 seats until it ends. Other transactions cannot
-- see its rows in limited_receives yet, so it shows them a booking, which is encoded in advisory locks. A booking is an
-- array of these figures:
--
--   1  the slots that the transaction occupies
--   2  the messages that it received in its busiest rate window
--   3  the time of its last receive
--   4  the messages that it received in the window before that time, if they are fewer than figure 2
--
-- The first three can only rise. Without the fourth, one burst would count against the rate again at every receive.
--
-- Bookings are stored in the type seat_claim and the claim columns of limited_receives, and passed as p_claims. Those
-- names cannot change during a rolling upgrade.

-- Identifies a queue across purges. The index queues_limits_key has the same expression.
create or replace function trunkline._limits_key(p_receipt_key bytea)
returns bigint
language sql
immutable
return hashtextextended(encode(sha256(p_receipt_key), 'hex'), 0);

create or replace function trunkline._seat_count()
returns integer
language sql
immutable
return 64;

-- A booking's time counts in ticks of 20 milliseconds from the last committed receive of its seat.
create or replace function trunkline._booking_ticks(p_elapsed interval)
returns bigint
language sql
immutable
return greatest(ceil(date_part('epoch', p_elapsed) * 50), 0)::bigint;

-- Returns the base key of a seat's advisory locks. Each lock has the key `base # (kind << 48) # value`:
--
--   kind     value                          holding the lock means that
--   0        2                              the seat is taken
--   0        0 or 1                         the booking is complete, and the seat's committed version is even or odd
--   1, 2, 3  a figure, low bits cleared     figure 1, 2 or 3 is at least this value
--   4, 5, 6  4, 8, 12, …                    figure 1, 2 or 3 is longer than this many bits
--   7        a version                      the transaction has inserted the seat's rows after this version
--   none     a hash of all the figures      the transaction has shown exactly this booking
--
-- Figure 4 uses kinds 4 and 7 for its value and length, under a base key that includes figure 3. It therefore starts
-- from zero whenever the time rises.
--
-- Seat 0 stands for the whole queue, and has two locks. A transaction shares the first if its seat is above 8 or it
-- books more than 15 messages. The second closes the queue to all other transactions.
create or replace function trunkline._seat_locks(p_key bigint, p_seat integer)
returns bigint
language sql
immutable
return hashint4extended(p_seat, p_key);

-- Returns true if no other transaction has a seat above 8 or books more than 15 messages.
create or replace function trunkline._is_quiet(p_key bigint)
returns boolean
language sql
volatile
return case when pg_try_advisory_lock(trunkline._seat_locks(p_key, 0))
  then pg_advisory_unlock(trunkline._seat_locks(p_key, 0)) else false end;

-- Adds one to the number of seats that this transaction has taken in all queues, and returns that number.
create or replace function trunkline._count_seat()
returns integer
language sql
volatile
return set_config(
  'trunkline.seats', (concat('0', current_setting('trunkline.seats', true))::integer + 1)::text, true
)::integer;

-- Takes the locks that show a booking. They cannot be released before the transaction ends, so readers see the maximum
-- of each figure. It waits only for readers, which hold a lock for a moment to test it.
--
-- A null booking closes the queue instead. That needs fewer locks, but can fail, in which case it returns false.
create or replace function trunkline._show_booking(
  p_key bigint, p_seat integer, p_base_version bigint, p_booking bigint[]
)
returns boolean
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_locks constant bigint := trunkline._seat_locks(p_key, p_seat);
  v_first bigint := v_locks;
  v_value bigint;
  v_done boolean;
begin
  if p_seat > 8 or 15 < any (p_booking[1:2]) or p_booking is null then
    v_done := pg_advisory_xact_lock_shared(trunkline._seat_locks(p_key, 0)) is null;
    if p_booking is null then
      return pg_try_advisory_xact_lock(trunkline._seat_locks(p_key, 0) # 1);
    end if;
  end if;
  for v_kind in 1..cardinality(p_booking) loop
    if v_kind = 4 then
      v_first := hashint8extended(p_booking[3], v_locks);
    end if;
    v_value := p_booking[v_kind];
    if v_value > 15 then
      for v_bits in 4..44 by 4 loop
        exit when v_value >> v_bits = 0;
        v_done := pg_advisory_xact_lock(v_first # ((v_kind + 3)::bigint << 48) # v_bits) is null;
      end loop;
    end if;
    while v_value > 0 loop
      v_done := pg_advisory_xact_lock(v_first # (v_kind::bigint << 48) # v_value) is null;
      v_value := v_value & (v_value - 1);
    end loop;
  end loop;
  v_done := pg_advisory_xact_lock(v_locks # hash_array_extended(p_booking, 0)) is null;
  return pg_advisory_xact_lock(v_locks # (p_base_version & 1)) is not null;
end
$$;

-- Returns the bookings of other transactions, finding each figure bit by bit. For a closed queue, it returns an empty
-- booking for every seat.
create or replace function trunkline._read_bookings(p_key bigint)
returns trunkline.seat_claim[]
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_locks bigint := trunkline._seat_locks(p_key, 0);
  v_is_quiet constant boolean := trunkline._is_quiet(p_key);
  v_bookings trunkline.seat_claim[] := '{}';
  v_booking trunkline.seat_claim;
  v_value bigint;
  v_bits integer;
  v_first bigint;
  v_lock bigint;
begin
  if not v_is_quiet and trunkline._is_locked(v_locks # 1) then
    return array_fill(row(1, '{f,f}', '{0,0,0}')::trunkline.seat_claim, array[trunkline._seat_count()]);
  end if;
  for v_seat in 1..(case when v_is_quiet then 8 else trunkline._seat_count() end) loop
    v_locks := trunkline._seat_locks(p_key, v_seat);
    v_booking.parities := array[trunkline._is_locked(v_locks), trunkline._is_locked(v_locks # 1)];
    continue when v_booking.parities = '{f,f}';
    v_booking := row(v_seat, v_booking.parities, null);
    v_first := v_locks;
    for v_kind in 1..4 loop
      v_bits := 4;
      v_value := 0;
      v_lock := v_first # ((v_kind + 3)::bigint << 48);
      while trunkline._is_locked(v_lock # v_bits) loop
        v_bits := v_bits + 4;
      end loop;
      for v_bit in reverse v_bits - 1..0 loop
        v_lock := v_first # (v_kind::bigint << 48) # (v_value + (1::bigint << v_bit));
        v_value := v_value + (trunkline._is_locked(v_lock)::integer::bigint << v_bit);
      end loop;
      v_booking.figures[v_kind] := v_value;
      continue when v_kind < 3;
      exit when trunkline._is_locked(v_locks # hash_array_extended(v_booking.figures, 0));
      -- A fourth figure counts only as part of a whole booking, since one that is being shown or withdrawn is too low.
      v_booking.figures := v_booking.figures[:3];
      v_first := hashint8extended(v_value, v_locks);
    end loop;
    v_bookings := v_bookings || v_booking;
  end loop;
  return v_bookings;
end
$$;

-- Rounds p_value up to a multiple of the largest power of two within p_step.
create or replace function trunkline._round_figure(p_value bigint, p_step bigint)
returns bigint
language sql
immutable
return ((p_value - 1) | ((1::bigint << floor(log(2, greatest(p_step, 1)))::integer) - 1)) + 1;

-- Returns the booking of a transaction that receives again. After 16 receives it rounds each figure up by at most an
-- eighth, so that a figure that keeps rising needs few more locks.
create or replace function trunkline._raise_booking(
  p_last trunkline.limited_receives, p_room trunkline.room, p_count integer, p_at timestamptz
)
returns bigint[]
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_parts constant integer := case when p_last.version - p_last.claim_version >= 16 then 8 end;
  v_slots constant bigint := least(p_last.total - p_last.claim_total, p_room.own_held) + p_count;
  v_recent bigint := least(p_last.total - p_last.claim_total, p_room.own_recent) + p_count;
  v_booking bigint[] := p_last.claim[:3];
begin
  v_recent := trunkline._round_figure(v_recent, v_recent / v_parts);
  v_booking[1] := greatest(v_booking[1], trunkline._round_figure(v_slots, v_slots / v_parts));
  v_booking[2] := greatest(v_booking[2], v_recent);
  v_booking[3] := greatest(v_booking[3], trunkline._round_figure(
    trunkline._booking_ticks(p_at - p_last.claim_base), trunkline._booking_ticks(p_at - now()) / v_parts
  ));
  -- The fourth figure needs new locks for every time, so it has only a few steps.
  v_recent := trunkline._round_figure(v_recent, 4 * v_booking[2] / v_parts);
  if v_booking[3] = p_last.claim[3] then
    v_recent := greatest(v_recent, coalesce(p_last.claim[4], p_last.claim[2]));
  end if;
  return case
    when p_last.claim is null then null
    when v_recent < v_booking[2] then v_booking || v_recent
    else v_booking
  end;
end
$$;

-- Under repeatable read, raises 40001 if a receive or a change of the queue has committed since the snapshot. Returns
-- false if a transaction was just releasing its locks, so that p_claims may be too low.
create or replace function trunkline._confirm_snapshot(
  p_queue trunkline.queues, p_versions bigint[], p_claims trunkline.seat_claim[]
)
returns boolean
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_key constant bigint := trunkline._limits_key((p_queue).receipt_key);
  v_idle integer[];
  v_version bigint;
begin
  for v_seat in 1..trunkline._seat_count() loop
    v_version := coalesce(p_versions[v_seat], 0);
    if pg_try_advisory_xact_lock_shared(trunkline._seat_locks(v_key, v_seat) # (7::bigint << 48) # v_version) then
      v_idle := v_idle || v_seat;
    elsif not exists (
      select from unnest(p_claims) as booking
      where booking.seat = v_seat and booking.parities[v_version % 2 + 1]
        and trunkline._is_locked(trunkline._seat_locks(v_key, v_seat) # hash_array_extended(booking.figures, 0))
    ) then
      raise too_many_rows;
    end if;
  end loop;
  insert into trunkline.limited_receives (queue_key, seat, version, messages)
  select v_key, idle.seat, coalesce(p_versions[idle.seat], 0) + 1, 0 from unnest(v_idle) as idle (seat)
  on conflict do nothing;
  -- The conflicting row may be gone, but maintenance has then updated the seat's first one.
  perform from trunkline.limited_receives as first
  where first.queue_key = v_key and first.seat = any (v_idle) and first.version = 1
  for share skip locked;
  perform from trunkline.queues as queue where queue.id = (p_queue).id for share skip locked;
  -- Rolling back this block removes the rows and releases the locks.
  raise no_data_found;
exception
  when no_data_found then return true;
  when too_many_rows then return false;
end
$$;
