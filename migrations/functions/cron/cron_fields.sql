-- Returns the fields of a cron expression: five, or six for EventBridge's cron(...). Raises TQ012 for any other form.
create or replace function trunkline._cron_fields(p_cron text)
returns text[]
language plpgsql
immutable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_text text collate "C";
  v_wrapped text collate "C";
  v_fields text[];
  v_reason text;
begin
  if p_cron is null then
    raise exception 'The request must contain the parameter cron.' using errcode = 'TQ013';
  elsif octet_length(p_cron) > 1000 then
    raise exception 'The cron expression is invalid. Reason: Must be at most 1000 bytes long.' using errcode = 'TQ012';
  end if;
  -- Text that was copied from a web page can contain no-break spaces.
  v_text := btrim(regexp_replace(p_cron collate "C", E'[ \\t\\r\\n\\u00a0]+', ' ', 'g'));
  v_wrapped := substring(v_text from '(?i)^cron ?[(](.*)[)]$');
  v_fields := string_to_array(coalesce(btrim(v_wrapped), trunkline._cron_macro(v_text), v_text), ' ');

  if v_wrapped is null then
    v_reason := trunkline._cron_form_advice(v_text, v_fields);
  elsif cardinality(v_fields) <> 6 then
    v_reason := format(
      'cron(...) must have six fields (%s), but has %s. Write it like "cron(0 6 ? * MON *)"',
      'minute, hour, day of month, month, day of week and year', cardinality(v_fields)
    );
  elsif not trunkline._is_cron_wildcard(v_fields[3]) and not trunkline._is_cron_wildcard(v_fields[5]) then
    v_reason := 'cron(...) cannot have both a day of the month and a day of the week. Write ? for one of them';
  end if;
  if v_reason is not null then
    raise exception 'The cron expression "%" is invalid. Reason: %.', p_cron, v_reason using errcode = 'TQ012';
  end if;
  return v_fields;
end
$$;

-- Returns the five fields that a macro stands for, or null.
create or replace function trunkline._cron_macro(p_text text)
returns text
language sql
immutable
return case lower(p_text collate "C")
  when '@hourly' then '0 * * * *'
  when '@daily' then '0 0 * * *'
  when '@midnight' then '0 0 * * *'
  when '@weekly' then '0 0 * * 0'
  when '@monthly' then '0 0 1 * *'
  when '@yearly' then '0 0 1 1 *'
  when '@annually' then '0 0 1 1 *'
end;

-- Returns whether a field is *, in any of its spellings.
create or replace function trunkline._is_cron_wildcard(p_text text)
returns boolean
language sql
immutable
return p_text collate "C" ~ '^(?:[?]|[*](?:/0*1)?)$';
