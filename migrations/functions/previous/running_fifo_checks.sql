-- A long poll's check or a maintenance task that is waiting for the upgrade's locks resumes with its body of 0.7.0 or
-- earlier, which calls these without the low-water marks.

create or replace function trunkline._latest_emptied_groups(p_queue_id bigint, p_limit integer)
returns table (group_id text, head_id bigint, tid tid)
language sql
stable
set search_path = pg_catalog, pg_temp
as $$
  select emptied.*
  from (select (select (progress).emptied_from from trunkline._latest_progress($1))) as mark (emptied_from)
  cross join lateral trunkline._latest_emptied_groups($1, mark.emptied_from, $2) as emptied
$$;

create or replace function trunkline._oldest_in_emptied_groups(
  p_queue_id bigint, p_examined integer, p_sent_after timestamptz default '-infinity'
)
returns timestamptz
language sql
stable
set search_path = pg_catalog, pg_temp
as $$
  select trunkline._oldest_in_emptied_groups(
    $1, (select (progress).emptied_from from trunkline._latest_progress($1)), $2, $3
  )
$$;

create or replace function trunkline._claim_fifo_messages(
  p_queue trunkline.queues, p_wanted integer[], p_is_autocommit boolean, p_claimed_at timestamptz, p_now timestamptz,
  out ids bigint[], out tids tid[], out group_tids tid[], out requester_numbers integer[], out is_unfinished boolean,
  out dead_letter_queue_id bigint
)
language sql
set search_path = pg_catalog, pg_temp
as $$
  select *
  from trunkline._claim_fifo_messages($1, (select progress from trunkline._latest_progress(($1).id)), $2, $3, $4, $5)
$$;
