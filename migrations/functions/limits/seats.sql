-- A transaction that receives from a queue with limits holds one of 64 seats until it ends. Others cannot see its rows
-- yet, so it shows them a claim in advisory locks: {slots, messages of its busiest second, time of its last receive}.
-- These figures can only rise, so a fourth has the messages of the second before that time, if they are fewer.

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

-- A claim's time counts in ticks of 20 milliseconds from the last committed receive of its seat.
create or replace function trunkline._claim_ticks(p_elapsed interval)
returns bigint
language sql
immutable
return greatest(ceil(date_part('epoch', p_elapsed) * 50), 0)::bigint;

-- Returns the first key of a seat's locks. Each of them is `_seat_locks(…) # (kind << 48) # value`. The kinds are:
--
--   0       the claim is complete, and value is the parity of the seat's committed version; 2 is the seat itself
--   1 to 3  value is that figure of the claim, with some of its lowest bits cleared
--   4 to 6  figure kind - 3 has more than value bits
--   7       the transaction has inserted the rows after the version value
--   none    value is a hash of the whole claim
--
-- The fourth figure has a first key of its own, which includes the time. It thus starts from zero when the time rises.
--
-- Seat 0 has two locks. Transactions share the first if their seat is above 8 or they claim more than 15 messages. The
-- second closes the queue to all other transactions.
create or replace function trunkline._seat_locks(p_key bigint, p_seat integer)
returns bigint
language sql
immutable
return hashint4extended(p_seat, p_key);

-- Returns true if no other transaction has a seat above 8 or claims more than 15 messages.
create or replace function trunkline._is_quiet(p_key bigint)
returns boolean
language sql
volatile
return case when pg_try_advisory_lock(trunkline._seat_locks(p_key, 0))
  then pg_advisory_unlock(trunkline._seat_locks(p_key, 0)) else false end;

-- Counts a seat that this transaction has taken, and returns their number.
create or replace function trunkline._count_seat()
returns integer
language sql
volatile
return set_config(
  'trunkline.seats', (concat('0', current_setting('trunkline.seats', true))::integer + 1)::text, true
)::integer;

-- Shows a claim. Locks cannot be released before the transaction ends, so readers see the maximum of each figure. It
-- waits only for their momentary locks. A null claim closes the queue instead, which needs fewer locks and can fail.
create or replace function trunkline._show_claim(p_key bigint, p_seat integer, p_base_version bigint, p_claim bigint[])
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
  if p_seat > 8 or 15 < any (p_claim[1:2]) or p_claim is null then
    v_done := pg_advisory_xact_lock_shared(trunkline._seat_locks(p_key, 0)) is null;
    if p_claim is null then
      return pg_try_advisory_xact_lock(trunkline._seat_locks(p_key, 0) # 1);
    end if;
  end if;
  for v_kind in 1..cardinality(p_claim) loop
    if v_kind = 4 then
      v_first := hashint8extended(p_claim[3], v_locks);
    end if;
    v_value := p_claim[v_kind];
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
  v_done := pg_advisory_xact_lock(v_locks # hash_array_extended(p_claim, 0)) is null;
  return pg_advisory_xact_lock(v_locks # (p_base_version & 1)) is not null;
end
$$;

-- Returns the claims of other transactions, finding each figure bit by bit. A closed queue has an empty claim for every
-- seat.
create or replace function trunkline._read_claims(p_key bigint)
returns trunkline.seat_claim[]
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_locks bigint := trunkline._seat_locks(p_key, 0);
  v_is_quiet constant boolean := trunkline._is_quiet(p_key);
  v_claims trunkline.seat_claim[] := '{}';
  v_claim trunkline.seat_claim;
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
    v_claim.parities := array[trunkline._is_locked(v_locks), trunkline._is_locked(v_locks # 1)];
    continue when v_claim.parities = '{f,f}';
    v_claim := row(v_seat, v_claim.parities, null);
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
      v_claim.figures[v_kind] := v_value;
      continue when v_kind < 3;
      exit when trunkline._is_locked(v_locks # hash_array_extended(v_claim.figures, 0));
      -- A fourth figure counts only as part of a whole claim, since one that is being shown or withdrawn is too low.
      v_claim.figures := v_claim.figures[:3];
      v_first := hashint8extended(v_value, v_locks);
    end loop;
    v_claims := v_claims || v_claim;
  end loop;
  return v_claims;
end
$$;

-- Rounds p_value up to a multiple of the largest power of two within p_step.
create or replace function trunkline._round_figure(p_value bigint, p_step bigint)
returns bigint
language sql
immutable
return ((p_value - 1) | ((1::bigint << floor(log(2, greatest(p_step, 1)))::integer) - 1)) + 1;

-- Returns the claim of a transaction that receives again. After 16 receives it rounds each figure up by at most an
-- eighth, so that one which keeps rising needs few more locks.
create or replace function trunkline._raise_claim(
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
  v_claim bigint[] := p_last.claim[:3];
begin
  v_recent := trunkline._round_figure(v_recent, v_recent / v_parts);
  v_claim[1] := greatest(v_claim[1], trunkline._round_figure(v_slots, v_slots / v_parts));
  v_claim[2] := greatest(v_claim[2], v_recent);
  v_claim[3] := greatest(v_claim[3], trunkline._round_figure(
    trunkline._claim_ticks(p_at - p_last.claim_base), trunkline._claim_ticks(p_at - now()) / v_parts
  ));
  -- The fourth figure needs new locks for every time, so it has only a few steps.
  v_recent := trunkline._round_figure(v_recent, 4 * v_claim[2] / v_parts);
  if v_claim[3] = p_last.claim[3] then
    v_recent := greatest(v_recent, coalesce(p_last.claim[4], p_last.claim[2]));
  end if;
  return case when p_last.claim is null then null when v_recent < v_claim[2] then v_claim || v_recent else v_claim end;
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
      select from unnest(p_claims) as claim
      where claim.seat = v_seat and claim.parities[v_version % 2 + 1]
        and trunkline._is_locked(trunkline._seat_locks(v_key, v_seat) # hash_array_extended(claim.figures, 0))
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
