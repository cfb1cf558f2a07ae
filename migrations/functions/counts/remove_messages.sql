-- Deletes and counts messages that the caller has locked, and returns their number. p_cause is null for a consumer's
-- delete, and otherwise 'discarded' or 'expired'.
create or replace function trunkline._remove_messages(p_queue_id bigint, p_tids tid[], p_cause text)
returns integer
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_removed integer;
begin
  with gone as (
    delete from trunkline.messages as message
    where message.ctid = any (p_tids) and message.queue_id + 0 = p_queue_id
    returning
      message.received_at,
      message.dead_letter_source_arn as source_arn,
      trunkline._timings(sent_at, first_received_at, received_at, waited, dead_lettered_at, inherited_due_at) as timings
  )
  insert into trunkline.count_deltas (queue_id, added, removed, cause, received_at, dead_letters, timings, timed_by)
  select
    p_queue_id, 0, count(*), p_cause, max(gone.received_at),
    trunkline._tally_dead_letters(array_agg(gone.source_arn) filter (where gone.source_arn is not null), -1),
    array_agg(gone.timings) filter (where p_cause is null), pg_current_xact_id()
  from gone
  having count(*) > 0
  returning removed into v_removed;
  return coalesce(v_removed, 0);
end
$$;
