-- In a cluster, the migrator adds routing to the prologue of the functions that callers may use on any node. Other
-- databases pay nothing for it.

-- Returns those functions. `route` is an expression that is null if the call stays here. `call` runs it elsewhere, with
-- the route in v_route, and with the statement and its arguments in place of %s.
--
-- Overloads in SQL, and those for other types of name, only call one of these.
create or replace function trunkline._routed_functions()
returns table (id regprocedure, route text, call text)
language sql
stable
set search_path = pg_catalog, pg_temp
as $$
  select routine.oid, chosen.route, case
    when proname ~ '^(grant|revoke)_' then 'trunkline._call_every_node(%s, true)'
    when proname = 'delete_queue' then 'trunkline._delete_in_cluster(%s)'
    when proname = 'list_dead_letter_source_queues' then 'trunkline._list_sources_in_cluster(%s)'
    when proname ~ '_at_commit$' then 'trunkline._stage_on_node(v_route[1], %s)'
    when proname = 'receive_message' then 'trunkline._receive_on_node(v_route, %s)'
    when proname = '_receive_messages_for_consumer' then 'trunkline._exchange_on_node(v_route, %s, $2)'
    when pronargs > 1 and proargnames[2] ~ 'handles?$' then format(
      'trunkline._call_with_handles(v_route, %%s, %s, %L, %L)',
      case when proargnames[2] ~ 's$' then '$2' else 'array[$2]' end,
      coalesce(proargtypes[2]::regtype::text like '%[]', false),
      prorettype::regtype
    )
    else format('trunkline._call_node(v_route[1], %%s, %L)', provolatile = 'v')
  end
  from pg_proc as routine
  cross join lateral (
    select case
      when proname ~ '^(grant|revoke)_' or proname in ('delete_queue', 'list_dead_letter_source_queues')
        then 'trunkline._coordinator_route()'
      when proname = 'create_queue' then 'trunkline._place_queue($1, $2, $3)'
      when proname = 'cancel_message_move_task'
        then $route$trunkline._find_route(split_part((trunkline._read_task_handle($1)).source_arn, ':', 6))$route$
      -- Workers are stored with the jobs.
      when proname = '_record_worker' then 'trunkline._coordinator_route()'
      when proargtypes[0] = 'text'::regtype and proargnames[1] in ('schedule_name', 'topic_name')
        then format('trunkline._find_on_other_node(%L, $1)', replace(proargnames[1], '_name', 's'))
      when proargtypes[0] = 'text'::regtype and proargnames[1] in ('queue_name', 'p_queue_name', 'source_queue_name')
        then 'trunkline._find_route($1)'
    end as route
  ) as chosen
  where pronamespace = 'trunkline'::regnamespace
    and prosecdef
    and prolang = (select oid from pg_language where lanname = 'plpgsql')
    and proname in (select function_name from trunkline._function_privileges())
    and chosen.route is not null
$$;

-- Returns the type as which a polymorphic argument travels. Any type that the functions refuse becomes `name`, which
-- they refuse too. Inlined.
create or replace function trunkline._portable_type(p_type regtype)
returns text
language sql
stable
return case
  when p_type::text = any ('{text, character varying, json, jsonb, text[], character varying[], json[], jsonb[], uuid[]}')
    then p_type::text
  when p_type::text like '%[]' then 'name[]'
  else 'name'
end;

-- Returns the PL/pgSQL with which a function repeats its own call through p_call, and returns the result.
create or replace function trunkline._repeat_call(p_function regprocedure, p_call text)
returns text
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_routine constant pg_proc := (select routine from pg_proc as routine where oid = p_function);
  v_outputs constant text := array_to_string(v_routine.proargnames[v_routine.pronargs + 1:], ', ');
  v_arguments record;
  v_result record;
  v_rows text;
begin
  select
    string_agg(format('$1[%s]::%s', number, case when type ~ '^any' then '%s' else type end), ', ' order by number) as casts,
    string_agg(format(', trunkline._portable_type(pg_typeof($%s))', number), '' order by number)
      filter (where type ~ '^any') as types,
    string_agg(format(case
      -- Unlike a cast, concat runs no code of the caller. JSON has the same form of time in any DateStyle.
      when type ~ '^any' then 'case when $%1$s is not null then concat($%1$s) end'
      when type ~ '^timestamp' then 'to_json($%s) #>> ''{}'''
      else '$%s::text'
    end, number), ', ' order by number) as texts
  into v_arguments
  from unnest(v_routine.proargtypes::oid[]::regtype[]::text[]) with ordinality as argument (type, number);

  select
    string_agg('c' || number, ', ' order by number) as names,
    string_agg(format('c%s::text', number), ', ' order by number) as texts,
    string_agg(format('routed.fields[%s]::%s', number, type::regtype), ', ' order by number) as casts
  into v_result
  from unnest(coalesce(v_routine.proallargtypes[v_routine.pronargs + 1:], array[v_routine.prorettype]))
    with ordinality as result (type, number);

  v_rows := 'from ' || format(p_call, format(
    'format(%L%s), array[%s]',
    format(
      'select array[%s] from trunkline.%I(%s) as called (%s)',
      v_result.texts, v_routine.proname, v_arguments.casts, v_result.names
    ),
    v_arguments.types, v_arguments.texts
  )) || ' as routed (fields)';
  return case
    when v_routine.proretset then format('return query select %s %s; return;', v_result.casts, v_rows)
    when v_routine.prorettype = 'void'::regtype then format('perform %s; return;', v_rows)
    when v_outputs <> '' then format('select %s into %s %s; return;', v_result.casts, v_outputs, v_rows)
    else format('return (select %s %s limit 1);', v_result.casts, v_rows)
  end;
end
$$;

-- Adapts the functions of the node p_node. It changes nothing that is already adapted.
create or replace function trunkline._route_functions(p_node integer, p_all_nodes integer[])
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  perform trunkline._set_prologue(id, format(
    E'declare\n  v_route integer[];\nbegin\n  %s;\n  v_route := %s;\n  if v_route is not null then\n    %s\n  end if;\nend',
    coalesce(trunkline._collation_guard(id), 'null'), route, trunkline._repeat_call(id, call)
  ))
  from trunkline._routed_functions();

  perform trunkline._set_prologue(name::regproc, string_agg(
    format('if p_node = %s then %s; return; end if', node, format(statement, node)), E';\n' order by node
  ))
  from unnest(p_all_nodes) as node, (values
    ('trunkline._show_write_on', 'delete from trunkline_citus.node_%s where node < 0'),
    ('trunkline._answer_call_on', 'return query select trunkline._answer_call($1, $2, $3, $4) from trunkline_citus.node_%s')
  ) as fixed (name, statement)
  group by name;

  -- The node that has opened an internal connection decides how it commits. A worker shows its writes in its own table.
  perform trunkline._set_prologue('trunkline._show_write_to_citus'::regproc, format(
    $block$begin
      if starts_with(current_setting('application_name'), 'citus_internal') then
        -- A shard's trigger must not send to the copies on a promoted clone, which will be dropped.
        perform trunkline._require_member(trunkline._this_node());
        return null;
      elsif %1$s <> 0 and set_config('trunkline.citus_has_seen_write', 'on', true) is not null then
        if to_regclass('trunkline_citus.node_%1$s') is not null then
          delete from trunkline_citus.node_%1$s where node < 0;
        end if;
        return null;
      end if;
    end$block$,
    p_node
  ));

  -- Citus brings a call here as the owner, who alone may say whose call it is.
  if pg_get_functiondef('trunkline._session_role'::regproc) !~ 'trunkline.caller' then
    execute format(
      $function$create or replace function trunkline._session_role() returns name language sql stable
      return case
        when current_setting('trunkline.caller', true) <> '' and pg_has_role(%1$s, current_user, 'usage')
          then current_setting('trunkline.caller')::name
        else %1$s
      end$function$,
      $role$coalesce(nullif(current_setting('role'), 'none')::name, session_user)$role$
    );
  end if;
end
$$;
