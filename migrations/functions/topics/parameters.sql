create or replace function trunkline._reject_parameter(p_reason text)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  raise exception 'Invalid parameter: %', left(p_reason, 400) using errcode = 'TQ102';
end
$$;

create or replace function trunkline._parse_boolean_attribute(p_name text, p_value text)
returns text
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  if lower(p_value) in ('true', 'false') then
    return lower(p_value);
  end if;
  perform trunkline._reject_parameter(
    format('%s: Invalid value [%s]. Must be true or false.', p_name, left(p_value, 100))
  );
end
$$;

-- Returns whether any given attribute differs from the stored or default one. Policies are compared as JSON.
create or replace function trunkline._attributes_differ(p_given jsonb, p_stored jsonb, p_defaults jsonb)
returns boolean
language plpgsql
immutable
set search_path = pg_catalog, pg_temp
as $$
begin
  return exists (
    select
    from jsonb_each_text(p_given) as given
    cross join lateral (
      select coalesce(given.value, p_defaults ->> given.key), (p_defaults || p_stored) ->> given.key
    ) as pair (wanted, actual)
    where case
      when given.key like '%Policy'
        then trunkline._json_value(pair.wanted) is distinct from trunkline._json_value(pair.actual)
      else pair.wanted is distinct from pair.actual
    end
  );
end
$$;
