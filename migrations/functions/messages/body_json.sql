-- Returns null unless jsonb accepts the body. It also rejects some valid JSON: \u0000, huge numbers and deep nesting.
create or replace function trunkline._body_json(p_body text)
returns jsonb
language plpgsql
immutable
strict
set search_path = pg_catalog, pg_temp
as $$
begin
  return p_body::jsonb;
exception when data_exception or program_limit_exceeded then
  return null;
end
$$;
