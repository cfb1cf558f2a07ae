-- Finds everything that is stored of the messages that match a filter of json, text and group, in many queues at once.
-- The functions are stable, so they read one snapshot and cannot miss a moving message.

-- Returns the queues that an erasure by a pattern searches. `names` are those that match and those that hold their failure
-- notices, including deleted queues that have had dead letters. `scope` adds all their dead-letter queues.
create or replace function trunkline._erasure_scope(p_account_id text, p_pattern text, out names text[], out scope text[])
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off
as $$
declare
  v_accounts constant text[] := array[p_account_id, '/' || p_account_id];
begin
  with recursive
    -- The fold has not recorded these arrivals yet. They matter only if a queue has been deleted since, which then is still
    -- in former_queues.
    unfolded as materialized (
      select arrival.source_name, arrival.target_name
      from (
        select queue_id, array_agg(dead_letters) as tallies
        from (
          select queue_id, dead_letters
          from trunkline.count_deltas
          where id > (select horizon_delta_id from trunkline.commit_horizon order by version desc limit 1)
            and dead_letters is not null and p_pattern <> '*'
            and exists (select from trunkline.former_queues where account_id = p_account_id)
          -- This keeps the planner on the index of IDs, which skips the folded deltas.
          order by id
          offset 0
        ) as recent
        group by queue_id
      ) as delta
      cross join lateral trunkline._dead_letter_arrivals(delta.queue_id, delta.tallies) as arrival
      where arrival.account_id = any (v_accounts)
    ),
    named (name) as (
      select given.name
      from trunkline.queues as queue, unnest(array[queue.name, trunkline._notice_queue_name(queue)]) as given (name)
      where queue.account_id = p_account_id and trunkline._matches_grant(queue.name, p_pattern) and given.name is not null
      union
      select unnest(array[source_name, replace(source_name, '.', '-') || '-on-failed'])
      from (
        select source_name from trunkline.earlier_dead_letter_queues where account_id = any (v_accounts)
        union all
        select source_name from unfolded
      ) as recorded
      -- The pattern * searches every queue anyway.
      where p_pattern <> '*' and case when trunkline._matches_grant(source_name, p_pattern)
        then (select true from trunkline.queues where account_id = p_account_id and name = source_name) is null
      end
    ),
    reached (name) as (
      select name from named
      union
      select target.name
      from reached
      cross join lateral (
        select split_part(dead_letter_target_arn, ':', 6)
        from trunkline.queues
        where account_id = p_account_id and name = reached.name and dead_letter_target_arn is not null
        union all
        select target_name
        from trunkline.earlier_dead_letter_queues
        where account_id = any (v_accounts) and source_name = reached.name
        union all
        select target_name from unfolded where source_name = reached.name
        offset 0
      ) as target (name)
    )
  select array(select name from named), array(select name from reached) into names, scope;
end
$$;

-- Returns the matches that are, or have been, in one of the queues that match a pattern, and all such notices. A notice
-- is matched by the job that it repeats and by its own last error, and goes by that job's ID.
--
-- A queue may have been deleted. So p_pattern selects dead letters too, and the name of its own queue identifies a notice.
create or replace function trunkline._read_matches(p_account_id text, p_pattern text, p_filter jsonb, p_key text)
returns table (
  queue_name text,
  queue_id bigint,
  archive_id uuid,
  id bigint,
  message_id uuid,
  message_key text,
  source_name text,
  is_notice boolean,
  is_match boolean
)
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_names text[];
  v_scope text[];
begin
  select * into v_names, v_scope from trunkline._erasure_scope(p_account_id, p_pattern);
  -- The plan is made for this filter, and once for all places, because planning costs more than reading a small one.
  -- Each offset keeps the planner from evaluating a column again wherever it is used.
  return query execute $search$
    with places as (
      select
        (holder).name as queue_name, (holder).id as queue_id, case when is_archive then (holder).archive_id end as archive_id,
        (holder).name = any ($4) as is_named
      from trunkline._message_places($3, $6)
      offset 0
    ),
    parsed as (
      select *, case
        when starts_with(body, '{"messageId":"') and array_to_string(sources || queue_name, ' ') ~ '-on-failed( |$)'
          then jsonb_path_query_first(trunkline._body_json(body), 'strict $ ? (@.body.type() == "string")')
      end as job
      from places
      cross join lateral (
        select id, message_id, message_key, group_id, body, attributes, last_error, earlier_sources, dead_letter_source_arn
        from trunkline.messages
        where places.archive_id is null and queue_id = places.queue_id
        union all
        select id, message_id, message_key, group_id, body, attributes, last_error, earlier_sources, dead_letter_source_arn
        from trunkline.archive_entries
        where archive_id = places.archive_id
        offset 0
      ) as stored
      cross join lateral (select earlier_sources || split_part(dead_letter_source_arn, ':', 6)) as past (sources)
      where is_named or exists (select from unnest(sources) as name where name = any ($4) or trunkline._matches_grant(name, $5))
      offset 0
    ),
    unwrapped as (
      select
        queue_name, queue_id, archive_id, id, sources, attributes, job is not null as is_notice,
        coalesce(trunkline._parse_message_id(job ->> 'messageId'), message_id) as message_id,
        coalesce(job ->> 'key', message_key) as message_key,
        coalesce(job ->> 'messageGroupId', group_id) as group_id,
        coalesce(job ->> 'body', body) as body,
        case when job is null then last_error else concat_ws(e'\n', job ->> 'error', last_error) end as last_error
      from parsed
      offset 0
    ),
    tested as (
      select queue_name, queue_id, archive_id, id, message_id, message_key collate "default", sources[1], is_notice, (
        ($2 is null or message_key = $2)
        and trunkline._matches_erasure($1, message_id, body, attributes, group_id, null, last_error)
      ) is true as is_match
      from unwrapped
      offset 0
    )
    select * from tested where is_match or is_notice
  $search$
  using p_filter, p_key, p_account_id, v_names, p_pattern, v_scope;
end
$$;

-- Returns a row for each place with matches of the queues that match a pattern, and a separate one for its notices. It
-- reads each place once, however many queues share it. Only source_names is not parallel to the other arrays.
--
-- A notice may lack the error by which its job matches. So the notices of all matches, and of p_job_ids, match too.
create or replace function trunkline._find_matches(
  p_account_id text,
  p_pattern text,
  p_filter jsonb,
  p_key text,
  p_job_ids uuid[]
)
returns table (
  queue_name text,
  queue_id bigint,
  archive_id uuid,
  is_notice boolean,
  ids bigint[],
  message_ids uuid[],
  message_keys text[],
  source_names text[]
)
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
#variable_conflict use_column
begin
  return query
  with candidates as materialized (select * from trunkline._read_matches(p_account_id, p_pattern, p_filter, p_key))
  select
    queue_name, queue_id, archive_id, is_notice, array_agg(id), array_agg(message_id), array_agg(message_key),
    array_agg(distinct source_name)
  from candidates
  -- The array hides its size, so that the planner always hashes it.
  where is_match or (message_id in (select unnest(p_job_ids || array(select message_id from candidates where is_match)))) is true
  group by queue_name, queue_id, archive_id, is_notice;
end
$$;
