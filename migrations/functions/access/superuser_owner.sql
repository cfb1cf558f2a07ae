-- Raises 55000 on Citus if a new grant would let a role act as a superuser. Citus passes the text of a caller's SET LOCAL
-- to the connections that these functions open as their owner, who is current_user here.
create or replace function trunkline._refuse_superuser_owner(p_role_name text)
returns void
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  if to_regclass('pg_catalog.pg_dist_node') is not null
    and exists (select from pg_roles where rolsuper and pg_has_role(oid, 'member'))
    and not pg_has_role(p_role_name, current_user, 'member')
  then
    raise exception 'The role % cannot get a new grant. On Citus, it could then act as the owner of the schema trunkline, %, which is a superuser or a member of one. Change the owner to a role of its own, with the statements under "Security on Citus" in docs/operations/citus.md, and grant again. The built-in roles are no safer.',
      p_role_name, current_user
      using errcode = 'object_not_in_prerequisite_state';
  end if;
end
$$;
