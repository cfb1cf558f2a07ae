-- A wait for a superseded job continues with its heir. docs/internals/keys.md has the rules.

-- Returns the heir of a job that is still in the queue, or null. A replacement inherits only the waits of a job that
-- has not started. That is decided here, because a worker can give back a job that the send saw as started.
create or replace function trunkline._find_heir(p_queue_id bigint, p_message_key text, p_id bigint, p_has_started boolean)
returns uuid
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_heir constant jsonb := (
    select known.heirs -> p_id::text
    from trunkline.message_keys as known
    where known.queue_id = p_queue_id and known.message_key = p_message_key and known.id > 0
    order by known.id desc
    limit 1
  );
begin
  return case when not (p_has_started and (v_heir -> 'isReplacement')::boolean) then v_heir ->> 'messageId' end;
end
$$;

-- Adds their heirs to the entries of superseded jobs, which the caller has just archived and is about to delete.
create or replace function trunkline._archive_heirs(p_queue trunkline.queues, p_tids tid[])
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_job record;
begin
  for v_job in
    select id, trunkline._find_heir(p_queue.id, message_key, id, received_at is not null) as heir_id
    from trunkline.messages
    where ctid = any (p_tids) and queue_id + 0 = p_queue.id
  loop
    continue when v_job.heir_id is null;
    update trunkline.archive_entries set heir_id = v_job.heir_id where archive_id = p_queue.archive_id and id = v_job.id;
  end loop;
end
$$;
