-- Returns an IP address as its family (4 or 6) followed by its bits, so that a network is a prefix. Null for any other
-- string.
create or replace function trunkline._address_bits(p_text text)
returns text
language plpgsql
immutable
strict
set search_path = pg_catalog, pg_temp
as $$
begin
  if p_text ~ '^([0-9]+([.][0-9]+){3}|[0-9a-fA-F]*:[0-9a-fA-F:.]+)$' then
    return family(p_text::inet)::text || ('x' || encode(substr(inet_send(p_text::inet), 5), 'hex'))::varbit::text;
  end if;
  return null;
exception when invalid_text_representation then
  return null;
end
$$;

-- Returns the values of each message attribute, except binary ones. Null if there are no attributes.
create or replace function trunkline._attribute_filter_values(p_attributes jsonb)
returns jsonb
language plpgsql
stable
strict
set search_path = pg_catalog, pg_temp
as $$
begin
  return (
    select coalesce(
      jsonb_object_agg(
        attribute.key,
        case
          when field.type = 'String.Array' then trunkline._json_value(field.value)
          -- A valid Number can be too small for numeric.
          when field.type like 'Number%' and length(field.value) < 1000 and field.value !~* 'e[+-]?0*[1-9][0-9]{3}'
            then to_jsonb(field.value::numeric)
          else to_jsonb(field.value)
        end
      ),
      '{}'
    )
    from jsonb_each(p_attributes) as attribute
    cross join lateral (select attribute.value ->> 'DataType', attribute.value ->> 'StringValue') as field (type, value)
    where field.value is not null
  );
end
$$;

-- Returns the scalars of a body under each of these dotted keys, looking through arrays. Null unless the body is a JSON
-- object.
create or replace function trunkline._body_filter_values(p_body text, p_keys text[])
returns jsonb
language plpgsql
stable
strict
set search_path = pg_catalog, pg_temp
as $$
declare
  v_body jsonb := trunkline._json_value(p_body);
begin
  if jsonb_typeof(v_body) = 'string' then
    -- JSON allows escapes for NUL and unpaired surrogates, but jsonb does not. They must not hide the other keys.
    v_body := trunkline._json_value(regexp_replace(
      replace(p_body, $re$\\$re$, $re$\u005c$re$),
      $re$\\u0000|\\ud[89ab]..(?!\\ud[c-f])|(?<!\\ud[89ab]..)\\ud[c-f]..$re$, $re$\\ufffd$re$, 'gi'
    ));
  end if;
  if jsonb_typeof(v_body) <> 'object' then
    return null;
  end if;
  return (
    with recursive node (key, value, depth) as (
      select null::text, v_body, 0
      union all
      select child.key, child.value, node.depth + 1
      from node
      cross join lateral (
        select node.key, element.value
        from jsonb_array_elements(case when jsonb_typeof(node.value) = 'array' then node.value end) as element
        union all
        select concat_ws('.', node.key, member.key), member.value
        from jsonb_each(case when jsonb_typeof(node.value) = 'object' then node.value end) as member
      ) as child (key, value)
      -- Each level copies what lies below it.
      where node.depth < 150 and (
        child.key = any (p_keys)
        or jsonb_typeof(child.value) in ('array', 'object')
          and exists (select from unnest(p_keys) as wanted where starts_with(wanted, child.key || '.'))
      )
    )
    select coalesce(jsonb_object_agg(leaf.key, leaf.scalars), '{}')
    from (
      select node.key, jsonb_agg(distinct node.value) as scalars
      from node
      where jsonb_typeof(node.value) not in ('array', 'object')
      group by node.key
    ) as leaf
  );
end
$$;

create or replace function trunkline._filter_scope(p_values jsonb, p_has_cidr boolean)
returns jsonb
language plpgsql
stable
strict
set search_path = pg_catalog, pg_temp
as $$
declare
  v_addresses jsonb;
begin
  if p_has_cidr then
    select jsonb_object_agg(
      member.key,
      array(select trunkline._address_bits(element) from jsonb_array_elements_text('[]' || member.value) as element)
    )
    into v_addresses
    from jsonb_each(p_values) as member;
  end if;
  return jsonb_build_object('values', p_values, 'addresses', v_addresses);
end
$$;

-- Returns a message in the form that compiled filters read. It is built once, however many filters there are, and only
-- with the body keys and addresses that they need.
create or replace function trunkline._filter_document(
  p_number bigint,
  p_body text,
  p_attributes jsonb,
  p_body_keys text[],
  p_has_cidr boolean
)
returns jsonb
language sql
stable
return jsonb_build_object(
  'number', p_number,
  'MessageAttributes', trunkline._filter_scope(trunkline._attribute_filter_values(p_attributes), p_has_cidr),
  'MessageBody', trunkline._filter_scope(trunkline._body_filter_values(p_body, p_body_keys), p_has_cidr)
);
