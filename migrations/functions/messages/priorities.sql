-- Returns the level that a Trunkline.Priority attribute stands for, or null if it is invalid. It may be a String,
-- because some frameworks send no other type.
--
-- src/sqs/message-attribute-checks.ts has the same rule for requests over HTTP.
create or replace function trunkline._read_priority(p_attribute jsonb)
returns smallint
language plpgsql
immutable
set search_path = pg_catalog, pg_temp
as $$
begin
  return case when split_part(p_attribute ->> 'DataType', '.', 1) in ('Number', 'String')
    then substring(p_attribute ->> 'StringValue' from '^[+]?0*([012])(?:[.]0*)?$')::smallint
  end;
end
$$;

-- Returns the precedence with which a standard queue stores a message: its priority, or null for 0. Inlined.
create or replace function trunkline._precedence(p_attributes jsonb)
returns smallint
language sql
immutable
return case when p_attributes ? 'Trunkline.Priority'
  then nullif(trunkline._read_priority(p_attributes -> 'Trunkline.Priority'), 0::smallint)
end;

-- Returns whether another precedence or group would put a waiting message into another lane. It cannot keep its
-- visible_at then, because the low-water mark of that lane may be later. Inlined.
create or replace function trunkline._changes_lane(p_message trunkline.messages, p_precedence smallint, p_group_id text)
returns boolean
language sql
immutable
return (p_message).precedence is distinct from p_precedence
  or (p_message).slot is not null and (p_message).group_id is distinct from p_group_id;
