-- Up to 0.14.0, send_schedule_now and maintenance called this. A call that waits for the upgrade still does.
create or replace function trunkline._send_schedule_runs(p_tids tid[], p_due_ats timestamptz[])
returns uuid
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  return (trunkline._send_schedule_messages(p_tids, p_due_ats)).message_ids[cardinality(p_tids)];
end
$$;
