-- Tells a transactional handler that its own transaction has canceled its message. The setting lists the receipt
-- handles for _delete_from_queue. The lock is for the handler's heartbeats, which run in another session and look for
-- it in pg_locks. Rolling back to a savepoint undoes both.
create or replace function trunkline._note_canceled_handles(p_queue_id bigint, p_tids tid[])
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_handles constant text := (
    select string_agg(trunkline._receipt_handle(message.id, message.receipt_nonce), ',')
    from trunkline.messages as message
    where message.ctid = any (p_tids) and message.queue_id + 0 = p_queue_id
  );
  v_earlier constant text := nullif(current_setting('trunkline.canceled_handles', true), '');
begin
  if v_handles is not null then
    perform set_config('trunkline.canceled_handles', concat_ws(',', v_earlier, v_handles), true);
    perform pg_advisory_xact_lock_shared(hashtext('trunkline canceled handles'), 0);
  end if;
end
$$;
