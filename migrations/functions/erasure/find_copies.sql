-- Finds everything that is stored of some messages, for their erasure. Unlike a search or a trace, that includes what
-- has expired or been purged, and awaits maintenance. The functions are stable, so they cannot miss a moving message.

-- Returns the backlogs and archives of the named queues. A detour, and the contents from before a purge, appear as their
-- queue with another id.
create or replace function trunkline._message_places(p_account_id text, p_names text[])
returns table (holder trunkline.queues, is_archive boolean)
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_id bigint;
begin
  for holder in select * from trunkline.queues where account_id = p_account_id and name = any (p_names) order by id loop
    is_archive := true;
    if holder.archive_id is not null then
      return next;
    end if;
    is_archive := false;
    foreach v_id in array array_remove(array[holder.id, holder.detour_id], null) || array(
      select queue_id from trunkline.queue_tombstones where account_id = p_account_id and name = holder.name
    ) loop
      holder.id := v_id;
      return next;
    end loop;
  end loop;
end
$$;

-- Returns a subquery for the rows of a place that are, or have been, in one of the named queues.
create or replace function trunkline._place_source(
  p_holder trunkline.queues,
  p_is_archive boolean,
  p_names text[],
  p_state text default null
)
returns text
language sql
stable
set search_path = pg_catalog, pg_temp
as $$
  select format(
    $source$(
      select *
      from %s as stored, lateral (select earlier_sources || split_part(dead_letter_source_arn, ':', 6)) as past (sources)
      where %L or sources && %L
    )$source$,
    trunkline._search_source(p_holder, case when p_is_archive then 'archived' else p_state end, clock_timestamp()),
    (p_holder).name = any (p_names),
    p_names
  )
$$;

-- Returns the places of a job's failure notices, each with a subquery for them. job_id is the ID of the failed job.
-- A notice can outlast its dead letter, and gets another row id if it fails itself, so only its body identifies it.
create or replace function trunkline._notice_places(p_job trunkline.queues)
returns table (holder trunkline.queues, is_archive boolean, source text)
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_hook constant trunkline.queues := trunkline._hook_queue(p_job);
  v_chain constant text[] := trunkline._dead_letter_chain(v_hook);
begin
  return query
  select place.holder, place.is_archive, format(
    $source$(
      select *, trunkline._parse_message_id(substr(body, 15, 36)) as job_id
      from %s as notice
      where substr(body, 1, 14) = '{"messageId":"'
    )$source$,
    trunkline._place_source(place.holder, place.is_archive, array[v_hook.name])
  )
  from trunkline._message_places(v_hook.account_id, v_chain) as place
  -- The counters spare reading a shared dead-letter queue in which no notice has failed.
  where place.is_archive or (place.holder).name = v_hook.name
    or exists (select from unnest(v_chain) as name where trunkline._dead_letters_from((place.holder).id, name) > 0);
end
$$;

-- Returns a row for each place that has some of these messages, or their notices. The arrays are parallel.
create or replace function trunkline._find_copies(p_queue trunkline.queues, p_message_ids uuid[])
returns table (
  holder trunkline.queues,
  is_archive boolean,
  is_notice boolean,
  ids bigint[],
  message_ids uuid[],
  message_keys text[]
)
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
declare
  v_chain constant text[] := trunkline._dead_letter_chain(p_queue);
  v_located record;
  v_unlocated record;
  v_place record;
  v_sources text[];
  v_job_names text[] := array[p_queue.name];
begin
  select array_agg(known.message_id) as message_ids, array_agg(known.id) as ids, array_agg(distinct known.queue_name) as names
  into v_located
  from trunkline._known_locations(p_message_ids) as known;
  select array_agg(given.message_id) as message_ids, coalesce(max(given.scan_limit), 0) as scan_limit
  into v_unlocated
  from (select message_id, trunkline._scan_limit(message_id) as scan_limit from unnest(p_message_ids) as message_id) as given
  where given.scan_limit > 0;

  is_notice := false;
  for v_place in select * from trunkline._message_places(p_queue.account_id, v_chain || v_located.names) loop
    holder := v_place.holder;
    is_archive := v_place.is_archive;
    -- The inner selects hide the sizes of the arrays, so that the planner always hashes them.
    execute format(
      $find$
        with copies as (
          select stored.*
          from unnest($1, $2) as known (message_id, id)
          cross join lateral (
            select id, message_id, message_key, sources from %1$s as copy
            where copy.id = known.id and copy.message_id = known.message_id
            limit 1
          ) as stored
          union
          select id, message_id, message_key, sources from %1$s as copy
          where id <= $4 and (message_id in (select unnest((select $3)))) is true
        )
        select array_agg(id), array_agg(message_id), array_agg(message_key), array(select distinct unnest(sources) from copies)
        from copies
        -- As in _trace_message, a message that was sent straight to a dead-letter queue is not this queue's.
        where $5 or sources && $6
      $find$,
      trunkline._place_source(holder, is_archive, v_chain)
    )
    into ids, message_ids, message_keys, v_sources
    using v_located.message_ids, v_located.ids, v_unlocated.message_ids, v_unlocated.scan_limit,
      holder.name = p_queue.name, v_chain;
    continue when ids is null;
    v_job_names := v_job_names || v_sources;
    return next;
  end loop;

  is_notice := true;
  message_keys := null;
  for v_place in
    select place.*
    from trunkline.queues as job, trunkline._notice_places(job) as place
    where job.account_id = p_queue.account_id and job.name = any (v_job_names)
      and trunkline._notice_queue_name(job) is not null
  loop
    holder := v_place.holder;
    is_archive := v_place.is_archive;
    execute format(
      'select array_agg(id), array_agg(job_id) from %s as notice where (job_id in (select unnest((select $1)))) is true',
      v_place.source
    )
    into ids, message_ids
    using p_message_ids;
    continue when ids is null;
    return next;
  end loop;
end
$$;

-- As _possible_locations, but for many messages, and with their earlier locations too.
create or replace function trunkline._known_locations(p_message_ids uuid[])
returns table (message_id uuid, queue_name text, id bigint)
language sql
stable
set search_path = pg_catalog, pg_temp
as $$
  select given.message_id, known.*
  from unnest(p_message_ids) as given (message_id)
  cross join lateral (
    select location.queue_name, location.id from trunkline.message_locations as location
    where location.message_id = given.message_id
    union all
    select null, trunkline._embedded_row_id(given.message_id)
    offset 0
  ) as known
$$;

-- Returns the IDs of a queue's messages that match a filter. It reads the queue, its dead letters and their archives
-- once. unsearched names those of the queues that have messages in another database.
create or replace function trunkline._search_everywhere(
  p_queue trunkline.queues,
  p_filter jsonb,
  out message_ids uuid[],
  out unsearched text[]
)
language plpgsql
stable
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_bitmapscan = off
as $$
declare
  v_chain constant text[] := trunkline._dead_letter_chain(p_queue);
  v_state constant text := p_filter ->> 'state';
  v_place record;
  v_found uuid[];
begin
  perform trunkline._check_erasure_filter(p_filter);
  for v_place in
    select * from trunkline._message_places(p_queue.account_id, v_chain)
    where v_state is null or is_archive = trunkline._is_archive_state(v_state)
  loop
    execute format(
      $search$
        select array_agg(message_id) filter (
          where trunkline._matches_erasure($1, message_id, body, attributes, group_id, dead_letter_source_arn, last_error)
        )
        from %s as message
        where coalesce(id = trunkline._parse_row_id($1 ->> 'id'), true)
          and coalesce(listed_at >= trunkline._parse_time($1 ->> 'since'), true)
          and coalesce(listed_at < trunkline._parse_time($1 ->> 'until'), true)
          and (coalesce($1 ->> 'state', 'archived') = 'archived' or state = $1 ->> 'state')
      $search$,
      trunkline._place_source(v_place.holder, v_place.is_archive, array[p_queue.name], v_state)
    )
    into v_found
    using p_filter;
    message_ids := message_ids || v_found;
  end loop;

  -- A notice may be all that is left of a job. It repeats too little of the job for the other filters.
  if p_filter - '{text,match,json,group,id}'::text[] = '{}' and trunkline._parse_row_id(p_filter ->> 'id') is null then
    for v_place in select * from trunkline._notice_places(p_queue) loop
      execute format(
        $search$
          select array_agg(job_id)
          from (select job_id, trunkline._body_json(body) as job from %s as notice offset 0) as parsed
          where trunkline._matches_erasure($1, job_id, job ->> 'body', null, job ->> 'messageGroupId', null, job ->> 'error')
        $search$,
        v_place.source
      )
      into v_found
      using p_filter;
      message_ids := message_ids || v_found;
    end loop;
  end if;
  message_ids := array(select distinct id from unnest(message_ids) as id where id is not null);
  unsearched := array(
    select queue.name
    from trunkline.queues as queue
    where queue.account_id = p_queue.account_id and queue.name = any (v_chain) and trunkline._spans_databases(queue)
  );
end
$$;
