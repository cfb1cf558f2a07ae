-- Returns a job's batch of one message, with the priority and the group of the key's unfinished job, as far as
-- p_kept_fields names them. A running job counts too, or its successor would escape the pause and the limit of its group.
create or replace function trunkline._with_kept_fields(
  p_batch trunkline.message_batch,
  p_key trunkline.message_keys,
  p_kept_fields text[]
)
returns trunkline.message_batch
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_replaced record;
begin
  select stored.* into v_replaced
  from unnest(p_key.unfinished_ids || p_key.id) as listed (id)
  cross join lateral (
    select message.id, message.group_id, message.attributes -> 'Trunkline.Priority' as priority
    from trunkline.messages as message
    where message.queue_id = p_key.queue_id and message.id = listed.id and message.message_key = p_key.message_key
    limit 1
  ) as stored
  order by stored.id desc
  limit 1;
  if 'Trunkline.Priority' = any (p_kept_fields) and v_replaced.priority is not null then
    p_batch.attributes := array[
      coalesce(p_batch.attributes[1], '{}') || jsonb_build_object('Trunkline.Priority', v_replaced.priority)
    ];
  end if;
  if 'Trunkline.MessageGroupId' = any (p_kept_fields) and v_replaced.group_id is not null then
    p_batch.group_ids := array[v_replaced.group_id];
  end if;
  return p_batch;
end
$$;
