-- Returns the stored settings. Raises TQ017 if their row is missing or hidden, because no queue works without it.
create or replace function trunkline._require_settings()
returns trunkline.settings
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_settings trunkline.settings;
begin
  select * into v_settings from trunkline.settings;
  if found then
    return v_settings;
  elsif row_security_active('trunkline.settings') then
    raise exception 'Row-level security hides the rows of the schema trunkline. The console''s Health page or `trunkline doctor` shows how to turn it off.'
      using errcode = 'TQ017';
  end if;
  raise exception 'The schema trunkline lacks its initial rows, as after a schema-only dump or a truncation of its tables. Run `trunkline migrate` to restore them, or call the library''s migrate(). If there are no queues or topics, the SQL script also does that, as does create_queue when the schema''s owner calls it.'
    using errcode = 'TQ017', hint = 'Exclude the schema trunkline from tools that empty tables between tests.';
end
$$;
