-- Erases the matching messages and schedules of all queues whose names match a pattern, in the caller's transaction. It
-- raises an error rather than skip anything. Returns a row for each queue that has changed, and one without a name for
-- the schedules of topics.
create or replace function trunkline.erase_matching(
  filter jsonb,
  queue_pattern text default null,
  this_database_only boolean default false
)
returns table (queue_name text, message_count bigint, schedule_names text[])
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_max_passes constant integer := 8;
  v_account_id constant text := trunkline._account_id();
  v_filter constant jsonb := trunkline._require_json_object(filter, 'filter');
  -- The checks for moving messages use this filter, so that only the main search raises the error for a part of a word.
  v_lenient_filter constant jsonb := '{"match": "parts"}' || v_filter;
  v_pattern constant text := coalesce(queue_pattern, '*');
  v_schedules record;
  v_place record;
  v_unfinished_name text;
  v_erased_ids uuid[] := '{}';
  v_queue_names text[];
  v_counts integer[];
begin
  -- The other filters say where a message is, or are unknown to its notice.
  if v_filter = '{}' or v_filter - '{json,text,group,match}'::text[] <> '{}' then
    raise exception 'Value for parameter filter is invalid. Reason: Must have json, text or group, and nothing else but match.'
      using errcode = 'TQ012';
  elsif v_filter ? 'group' and queue_pattern is null then
    raise exception 'The filter group needs a queue pattern, because a group ID can mean something else in each queue.'
      using errcode = 'TQ012';
  elsif v_pattern !~ '^[A-Za-z0-9_.*-]{1,80}$' then
    raise exception 'Value % for parameter queue_pattern is invalid. Reason: Must be a queue name, with * for any characters.',
      left(v_pattern, 100)
      using errcode = 'TQ012';
  end if;
  perform trunkline._check_erasure_filter(v_filter);
  perform trunkline._check_erasure_scope(v_account_id, v_pattern, this_database_only is true);

  perform trunkline._store_staged_now();
  -- Schedules come first, so that the search sees every run that they have sent.
  select array_agg(erased.queue_name) as queue_names, array_agg(erased.name) as names into v_schedules
  from trunkline._erase_schedules(v_account_id, v_pattern, v_filter) as erased;

  for v_pass in 1..v_max_passes loop
    v_unfinished_name := null;
    for v_place in select * from trunkline._erase_matches(v_account_id, v_pattern, v_filter, null, v_erased_ids) loop
      v_erased_ids := v_erased_ids || v_place.message_ids;
      v_queue_names := v_queue_names || v_place.queue_name;
      v_counts := v_counts || cardinality(v_place.message_ids);
      if not v_place.is_complete then
        v_unfinished_name := v_place.queue_name;
      end if;
    end loop;
    v_unfinished_name := coalesce(
      v_unfinished_name, trunkline._find_matching_transfer(v_account_id, v_pattern, v_lenient_filter)
    );
    exit when v_unfinished_name is null;
    if v_pass = v_max_passes then
      raise exception 'Matching messages of the queue % stay locked or keep moving. Try again.', v_unfinished_name
        using errcode = 'lock_not_available';
    end if;
    perform trunkline._catch_moving_matches(v_account_id, v_pattern, v_lenient_filter, 0.03 * v_pass);
    -- A queue may have been created, or have begun to move.
    perform trunkline._check_erasure_scope(v_account_id, v_pattern, this_database_only is true);
  end loop;

  for queue_name, message_count, schedule_names in
    select part.name, sum(part.messages), array_remove(array_agg(part.schedule order by part.schedule), null)
    from (
      select name, messages, null from unnest(v_queue_names, v_counts) as place (name, messages) where messages > 0
      union all
      select name, 0, schedule from unnest(v_schedules.queue_names, v_schedules.names) as erased (name, schedule)
    ) as part (name, messages, schedule)
    group by part.name
    order by part.name collate "C"
  loop
    perform trunkline._record_repair(queue, 'erase_messages', message_count)
    from trunkline.queues as queue
    where queue.account_id = v_account_id and queue.name = queue_name;
    return next;
  end loop;
end
$$;

-- Raises 42501 unless the caller may search and change every queue that an erasure covers. Unless p_is_local, it raises
-- TQ015 if one is known to have messages elsewhere, and TQ001 for a pattern that matches nothing, which may be mistyped.
create or replace function trunkline._check_erasure_scope(p_account_id text, p_pattern text, p_is_local boolean)
returns void
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_names text[];
  v_scope text[];
  v_queue trunkline.queues;
  v_distant_name text;
begin
  select * into v_names, v_scope from trunkline._erasure_scope(p_account_id, p_pattern);
  for v_queue in select * from trunkline.queues where account_id = p_account_id and name = any (v_scope) order by name loop
    perform trunkline._require_privilege(p_account_id, v_queue.name, needed) from unnest('{manage,peek}'::text[]) as needed;
    -- A queue that has moved here has left its archive behind.
    if trunkline._spans_databases(v_queue) or v_queue.previous_home is not null and v_queue.archive_id is not null then
      v_distant_name := v_queue.name;
    end if;
  end loop;
  if p_is_local then
    return;
  elsif v_distant_name is null and trunkline._is_cluster() then
    select min(home.queue_name) into v_distant_name
    from trunkline_citus.homes as home
    where home.account_id = p_account_id and home.node <> (select trunkline._this_node())
      and (trunkline._matches_grant(home.queue_name, p_pattern) or home.queue_name = any (v_scope));
  end if;
  if v_distant_name is not null then
    raise exception 'The queue % can have messages in another database or on another node. Erase in each of them, with this_database_only.',
      v_distant_name
      using errcode = 'TQ015';
  elsif v_names = '{}' and p_pattern <> '*' then
    perform trunkline._require_privilege(p_account_id, p_pattern, 'manage');
    raise exception 'No queue matches the pattern %.', p_pattern using errcode = 'TQ001';
  end if;
end
$$;

-- Pauses between two passes, and meanwhile locks the matches that arrive in a queue. A job that fails and is retried
-- faster than a pass runs would otherwise escape every pass. A FIFO message stays free, since its group is locked first,
-- and so does a notice, for which a redrive would wait.
create or replace function trunkline._catch_moving_matches(
  p_account_id text,
  p_pattern text,
  p_filter jsonb,
  p_seconds double precision
)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_hashjoin = off set enable_mergejoin = off
as $$
declare
  v_names text[];
  v_scope text[];
  v_last_id constant bigint := coalesce(pg_sequence_last_value('trunkline.messages_id_seq'), 0);
begin
  select * into v_names, v_scope from trunkline._erasure_scope(p_account_id, p_pattern);
  for v_step in 1..10 loop
    perform pg_sleep(p_seconds / 10);
    perform
    from trunkline.queues as queue
    cross join lateral (
      select
      from trunkline.messages
      where queue_id = queue.id and id > v_last_id
        and (earlier_sources || array[split_part(dead_letter_source_arn, ':', 6), queue.name]) && v_names
        and trunkline._matches_erasure(p_filter, message_id, body, attributes, group_id, null, last_error)
      for update skip locked
    ) as caught
    where queue.account_id = p_account_id and queue.name = any (v_scope) and not queue.is_fifo
      and queue.name not like '%-on-failed';
  end loop;
end
$$;

-- Returns the name of a queue that has a match on its way to another database, or null. A transfer cannot be changed,
-- because it may have arrived already.
create or replace function trunkline._find_matching_transfer(p_account_id text, p_pattern text, p_filter jsonb)
returns text
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_names text[];
  v_scope text[];
begin
  select * into v_names, v_scope from trunkline._erasure_scope(p_account_id, p_pattern);
  return (
    select queue.name
    from trunkline.queues as queue
    join trunkline.transfers as transfer on transfer.queue_id = queue.id
    cross join lateral json_populate_recordset(null::trunkline.messages, transfer.messages::json) as message
    where ltrim(queue.account_id, '/') = p_account_id and queue.name = any (v_scope)
      and (message.earlier_sources || array[split_part(message.dead_letter_source_arn, ':', 6), queue.name]) && v_names
      and trunkline._matches_erasure(
        p_filter, message.message_id, message.body, message.attributes, message.group_id, null, message.last_error
      )
    limit 1
  );
end
$$;
