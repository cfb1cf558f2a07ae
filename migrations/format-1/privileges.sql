-- In format 1, the privilege to execute a function covered every queue of every account. Now a role also needs a queue
-- grant. Each role gets the grants for what it could do, and no function that it could not execute.
do $$
declare
  v_caller record;
  v_function record;
begin
  for v_caller in
    select *
    from jsonb_to_recordset(current_setting('trunkline.format_1_callers')::jsonb)
      as caller (role_name text, function_names text[])
  loop
    insert into trunkline.queue_grants (
      role_name, account_id, queue_name_pattern, may_send, may_receive, may_peek, may_manage
    )
    select
      v_caller.role_name, account.account_id, '*', bool_or(needed.privilege = 'send'),
      bool_or(needed.privilege = 'receive'), bool_or(needed.privilege = 'peek'), bool_or(needed.privilege = 'manage')
    from (select account_id from trunkline.settings union select account_id from trunkline.queues) as account
    join trunkline._function_privileges() as needed on needed.function_name = any (v_caller.function_names)
    group by account.account_id;
    perform trunkline._grant_functions(v_caller.role_name);

    -- A role that could execute all 16 public functions keeps the new ones too.
    continue when (select count(distinct name) from unnest(v_caller.function_names) as name) = 16;
    for v_function in
      select function.oid::regprocedure as signature
      from trunkline._function_privileges() as needed
      join pg_proc as function
        on function.pronamespace = 'trunkline'::regnamespace and function.proname = needed.function_name
      where needed.function_name <> all (v_caller.function_names)
    loop
      execute format('revoke execute on routine %s from %I', v_function.signature, v_caller.role_name);
    end loop;
  end loop;

  -- The views have kept their grants, but their readers also need the functions behind them.
  for v_function in
    select function.oid::regprocedure as signature, reader::regrole
    from pg_proc as function
    cross join unnest(current_setting('trunkline.format_1_readers')::oid[]) as reader
    where function.pronamespace = 'trunkline'::regnamespace and starts_with(function.proname, '_report_')
  loop
    execute format('grant execute on function %s to %s', v_function.signature, v_function.reader);
  end loop;
end
$$;
