-- For views, whose functions run with the privileges of the reader.
create or replace function trunkline._may_peek(p_account_id text, p_queue_name text)
returns boolean
language plpgsql
stable
security definer
set search_path = pg_catalog, pg_temp
as $$
begin
  return trunkline._is_granted(p_account_id, p_queue_name, 'peek');
end
$$;
