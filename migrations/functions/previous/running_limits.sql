-- A receive or a report that is running during the upgrade goes on with its body of 0.13.1 or earlier, which calls the
-- functions for bookings by these names.

create or replace function trunkline._claim_ticks(p_elapsed interval)
returns bigint
language sql
immutable
set search_path = pg_catalog, pg_temp
as $$ select trunkline._booking_ticks($1) $$;

create or replace function trunkline._show_claim(p_key bigint, p_seat integer, p_base_version bigint, p_claim bigint[])
returns boolean
language sql
set search_path = pg_catalog, pg_temp
as $$ select trunkline._show_booking($1, $2, $3, $4) $$;

create or replace function trunkline._read_claims(p_key bigint)
returns trunkline.seat_claim[]
language sql
set search_path = pg_catalog, pg_temp
as $$ select trunkline._read_bookings($1) $$;

create or replace function trunkline._raise_claim(
  p_last trunkline.limited_receives, p_room trunkline.room, p_count integer, p_at timestamptz
)
returns bigint[]
language sql
stable
set search_path = pg_catalog, pg_temp
as $$ select trunkline._raise_booking($1, $2, $3, $4) $$;
