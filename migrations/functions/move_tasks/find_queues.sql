-- Returns the queue that a parameter names by its ARN. Raises TQ013 when there is no ARN, TQ012 when it is malformed,
-- and TQ016 when there is no such queue.
create or replace function trunkline._queue_of_arn(p_arn text, p_parameter text, p_region text)
returns trunkline.queues
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_queue trunkline.queues;
begin
  if p_arn is null then
    raise exception 'The request must contain the parameter %.', p_parameter using errcode = 'TQ013';
  elsif not trunkline._is_queue_arn(p_arn) then
    raise exception 'You must use this format to specify the %: arn:<partition>:<service>:<region>:<account-id>:<resource-id>',
      p_parameter
      using errcode = 'TQ012';
  elsif not trunkline._is_in_region(p_arn, p_region) then
    raise exception 'The resource that you specified for the % parameter doesn''t exist. TRUNKLINE_REGION is %.',
      p_parameter, p_region
      using errcode = 'TQ016';
  end if;
  select * into v_queue
  from trunkline.queues as queue
  where queue.account_id = split_part(p_arn, ':', 5)
    and queue.name = split_part(p_arn, ':', 6)
    -- The server rewrites the partitions of AWS to this one, and checks no permissions for any other.
    and split_part(p_arn, ':', 2) = 'aws';
  if not found then
    raise exception 'The resource that you specified for the % parameter doesn''t exist.', p_parameter
      using errcode = 'TQ016';
  end if;
  return v_queue;
end
$$;

-- Finds a queue, and locks its row until the transaction ends, so that it is neither purged nor deleted before. Returns
-- nulls when there is none. is_busy tells that another transaction purges or deletes it.
create or replace function trunkline._try_lock_queue(
  p_account_id text,
  p_name text,
  out locked trunkline.queues,
  out is_busy boolean
)
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  is_busy := exists (
    select from trunkline.queues as queue where queue.account_id = p_account_id and queue.name = p_name
  );
  if is_busy then
    select * into locked
    from trunkline.queues as queue
    where queue.account_id = p_account_id and queue.name = p_name
    for key share skip locked;
    is_busy := locked.id is null;
  end if;
end
$$;

-- Finds and locks the queue of a stored ARN in the same way, to store messages in it. A queue of the other kind counts
-- as none.
create or replace function trunkline._try_lock_destination(
  p_arn text,
  p_is_fifo boolean,
  out locked trunkline.queues,
  out is_busy boolean
)
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_lookup record;
begin
  v_lookup := trunkline._try_lock_queue(split_part(p_arn, ':', 5), split_part(p_arn, ':', 6));
  is_busy := v_lookup.is_busy;
  if (v_lookup.locked).is_fifo = p_is_fifo then
    locked := trunkline._take_detour(v_lookup.locked, true);
    is_busy := locked.id is null;
  end if;
end
$$;
