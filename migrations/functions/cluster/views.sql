-- On the coordinator, queue_backlog and queue_problems include the rows of the workers. The rows travel as JSON, so
-- that a node which is not upgraded yet only lacks the new columns.

-- Returns only the names, so that a query's filter on them applies before any figure is computed.
create or replace function trunkline._report_other_queues()
returns table (node integer, account_id text, queue_name text)
language plpgsql
stable
security definer
set search_path = pg_catalog, pg_temp
as $$
begin
  if trunkline._coordinator_route() is not null then
    perform set_config('trunkline.backlog_page', '', true);
    return query
    select fields[1]::integer, fields[2], fields[3]
    from trunkline._call_every_node(
      'select array[(select trunkline._this_node())::text, account_id, name] from trunkline.queues order by account_id, name',
      null, false, p_first => 1
    ) as fields;
  end if;
end
$$;

-- Returns the row of one of those queues. It also fetches the next few, and keeps them in a setting, so that a query of
-- all queues does not make a round trip for each.
create or replace function trunkline._report_other_backlog(p_node integer, p_account_id text, p_queue_name text)
returns setof jsonb
language plpgsql
stable
rows 1
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_key constant text := format(E'\n%s %s %s ', p_node, p_account_id, p_queue_name);
  v_page text := coalesce(current_setting('trunkline.backlog_page', true), '');
begin
  if strpos(v_page, v_key) = 0 then
    select set_config('trunkline.backlog_page', string_agg(format(E'\n%s %s', p_node, fields[1]), ''), true) into v_page
    from trunkline._call_node(
      p_node,
      'select array[concat_ws('' '', account_id, queue_name, to_json(each))]
      from trunkline.queue_backlog as each
      where account_id = $1[1] and queue_name = any (array(
        select name from trunkline.queues where account_id = $1[1] and name >= $1[2] order by name limit 25
      ))',
      array[p_account_id, p_queue_name],
      false
    ) as fields;
  end if;
  if strpos(v_page, v_key) > 0 then
    return next split_part(split_part(v_page, v_key, 2), E'\n', 1)::jsonb;
  end if;
end
$$;

-- A worker that fails is a problem of each of its queues. If it has none, the row has the worker's own name.
create or replace function trunkline._report_other_problems()
returns setof jsonb
language plpgsql
stable
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_node integer;
  v_problem jsonb;
  v_queue record;
begin
  if trunkline._coordinator_route() is null then
    return;
  end if;
  foreach v_node in array array_remove(trunkline._member_nodes(), 0) loop
    begin
      perform trunkline._require_response(v_node);
      return query
      select fields[1]::jsonb
      from trunkline._call_node(
        v_node, 'select array[to_json(each)::text] from trunkline.queue_problems as each', null, false
      ) as fields;
    exception when others then
      v_problem := jsonb_build_object(
        'account_id', trunkline._account_id(), 'queue_name', trunkline._node_name(v_node),
        'problem', 'behind', 'severity', 'problem',
        'detail', format('The node %s is unavailable: %s', trunkline._describe_node(v_node), sqlerrm)
      );
      for v_queue in select account_id, queue_name from trunkline_citus.homes where node = v_node loop
        return next v_problem || to_jsonb(v_queue);
      end loop;
      if not found then
        return next v_problem;
      end if;
    end;
  end loop;
end
$$;

-- Adds the workers' rows to both views, unless they have them.
create or replace function trunkline._extend_views()
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_view record;
  v_reader regrole;
begin
  for v_view in
    select *
    from (values
      (
        'trunkline.queue_problems'::regclass, 'trunkline._report_verdict'::regproc, 'trunkline._report_other_problems',
        '(%1$s) union all select other.* from trunkline._report_other_problems() as each, jsonb_to_record(each) as other (%2$s)'
      ),
      -- A queue keeps one row, which includes the messages of its forwarding queues and its detour.
      (
        'trunkline.queue_backlog', 'trunkline._report_states', 'trunkline._report_other_queues, trunkline._report_other_backlog',
        'select distinct on (1, 2) ltrim(account_id, ''/'') as account_id, queue_name, %4$s
        from (
          (%1$s)
          union all
          select listed.account_id, listed.queue_name, other.*
          from trunkline._report_other_queues() as listed,
            trunkline._report_other_backlog(listed.node, listed.account_id, listed.queue_name) as each,
            jsonb_to_record(each) as other (%3$s)
        ) as place
        window queue as (partition by ltrim(account_id, ''/''), queue_name)
        order by 1, 2, forwards_to nulls first'
      )
    ) as extended (id, own_function, added_functions, template)
    where pg_get_viewdef(id) !~ '_report_other_'
  loop
    execute format('create or replace view %s as ', v_view.id) || (
      select format(
        v_view.template,
        rtrim(pg_get_viewdef(v_view.id), ';'),
        string_agg(definition, ', ' order by attnum),
        string_agg(definition, ', ' order by attnum) filter (where attnum > 2),
        string_agg(format(case
          when attname in ('visible', 'in_flight', 'delayed', 'retrying') then '(sum(%1$I) over queue)::bigint as %1$I'
          when attname ~ '^oldest_' then 'max(%1$I) over queue as %1$I'
          else '%1$I'
        end, attname), ', ' order by attnum) filter (where attnum > 2)
      )
      from pg_attribute, format('%I %s', attname, format_type(atttypid, atttypmod)) as definition
      where attrelid = v_view.id
    );
    -- A view calls functions as its reader, who may have handwritten grants.
    for v_reader in select grantee from pg_proc, aclexplode(proacl) where oid = v_view.own_function and grantee <> 0 loop
      execute format('grant execute on function %s to %s', v_view.added_functions, v_reader);
    end loop;
  end loop;
end
$$;
