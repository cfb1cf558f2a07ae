-- A key can be longer than a group ID, and have other characters. Such a key is hashed.
create or replace function trunkline._key_as_group_id(p_key text)
returns text
language sql
stable
return case
  when p_key collate "C" ~ '^[!-~]{1,128}$' then p_key
  else encode(sha256(convert_to(p_key, 'UTF8')), 'hex')
end;

-- Returns the default group of a job with this key, which is null unless groups matter to the queue.
create or replace function trunkline._group_of_key(p_queue trunkline.queues, p_key text)
returns text
language sql
stable
return case
  when (p_queue).is_fifo or (p_queue).max_in_flight_per_group is not null then trunkline._key_as_group_id(p_key)
end;
