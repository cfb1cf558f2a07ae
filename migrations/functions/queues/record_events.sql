-- Returns the attributes that callers can set.
create or replace function trunkline._settable_attributes(p_queue_id bigint)
returns jsonb
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  return trunkline._queue_attributes(trunkline._require_queue(p_queue_id), '')
    - '{QueueArn,CreatedTimestamp,LastModifiedTimestamp}'::text[];
end
$$;

-- Records a new queue with the stored values of the attributes that were given.
create or replace function trunkline._record_creation(p_queue trunkline.queues, p_attributes json)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_changes jsonb;
begin
  if p_attributes::text <> '{}' then
    select trunkline._changes_between(null, jsonb_object_agg(key, value), '{Policy}') into v_changes
    from jsonb_each(trunkline._settable_attributes((p_queue).id))
    where p_attributes -> key is not null;
  end if;
  perform trunkline._record_event((p_queue).account_id, (p_queue).name, 'create_queue', coalesce(v_changes, '{}'));
end
$$;

-- Records a purge or deletion with the number of messages that it removes. That comes from counters, so it costs the
-- same for any backlog. A serializable transaction leaves it out, because reading the counters would conflict with every
-- concurrent send and delete.
create or replace function trunkline._record_removal(p_queue trunkline.queues, p_action text)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  perform trunkline._record_event((p_queue).account_id, (p_queue).name, p_action, jsonb_strip_nulls(jsonb_build_object(
    'message_count', (
      select greatest(sum(totals.added - totals.removed), 0)
      from unnest(array[(p_queue).id, (p_queue).detour_id]) as part (id), trunkline._queue_totals(part.id) as totals
      where current_setting('transaction_isolation') <> 'serializable'
      having count(*) > 0
    ),
    'forwards_to', (p_queue).forwards_to
  )));
end
$$;
