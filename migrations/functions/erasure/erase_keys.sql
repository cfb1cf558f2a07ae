-- Locks a key without waiting. Returns false if another transaction has it, and true if the queue has no such key.
create or replace function trunkline._try_to_lock_key(p_queue_id bigint, p_message_key text)
returns boolean
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  perform from trunkline.message_keys where queue_id = p_queue_id and message_key = p_message_key and id = 0
  for update skip locked;
  return found
    or not exists (select from trunkline.message_keys where queue_id = p_queue_id and message_key = p_message_key and id = 0);
end
$$;

-- Removes those of the keys that no message holds, which _reap_message_keys would do only after some minutes.
create or replace function trunkline._erase_unused_keys(p_queue_id bigint, p_message_keys text[])
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_name text;
  v_key trunkline.message_keys;
begin
  for v_name in select distinct name from unnest(p_message_keys) as name where name is not null loop
    perform from trunkline.message_keys where queue_id = p_queue_id and message_key = v_name and id = 0
    for update skip locked;
    continue when not found;
    select * into v_key
    from trunkline.message_keys
    where queue_id = p_queue_id and message_key = v_name and id > 0
    order by id desc
    limit 1;
    continue when exists (select from trunkline._keyed_messages(v_key))
      or exists (select from trunkline._unfinished_messages(v_key));
    delete from trunkline.message_keys where queue_id = p_queue_id and message_key = v_name;
  end loop;
end
$$;
