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

-- In 0.15.0, _claim_schedule_runs called this.
create or replace function trunkline._is_run_waiting(p_queue_id bigint, p_message_id uuid)
returns boolean
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  return coalesce((
    select message.message_id = p_message_id and message.first_received_at is null
    from trunkline.messages as message
    where message.queue_id = p_queue_id and message.id = trunkline._embedded_row_id(p_message_id)
    limit 1
  ), false);
end
$$;
