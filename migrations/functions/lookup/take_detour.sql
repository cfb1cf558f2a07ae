-- Returns the queue in which to store messages for a queue: its detour if it has one. Then the caller holds the lock.
-- With p_is_autocommit it does not wait for the lock, and returns nulls when it cannot have it now.
-- forwarding/detours.sql explains detours and their lock.
create or replace function trunkline._take_detour(p_queue trunkline.queues, p_is_autocommit boolean)
returns trunkline.queues
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_space constant integer := hashtext('trunkline sends to moving queues');
  v_key constant integer := hashint8((p_queue).detour_id);
begin
  if (p_queue).detour_id is null then
    return p_queue;
  elsif not p_is_autocommit then
    perform pg_advisory_xact_lock_shared(v_space, v_key);
  elsif not pg_try_advisory_xact_lock_shared(v_space, v_key) then
    return null;
  end if;
  if current_setting('transaction_isolation') = 'read committed' then
    perform from trunkline.queues as detour where detour.id = (p_queue).detour_id;
  else
    -- The snapshot may show a detour that has ended. Then this fails with 40001.
    perform from trunkline.queues as detour where detour.id = (p_queue).detour_id for key share;
  end if;
  if found then
    p_queue.id := (p_queue).detour_id;
    -- The delay counts where the messages arrive.
    p_queue.delay_seconds := 0;
  end if;
  return p_queue;
end
$$;
