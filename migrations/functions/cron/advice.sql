-- Returns what to write instead of an interval, such as "5 minutes" or "1h30m".
create or replace function trunkline._cron_interval_advice(p_interval text)
returns text
language sql
immutable
set search_path = pg_catalog, pg_temp
as $$
  select 'A cron expression names times, not intervals. ' || case
    when seconds between 0 and 60 then 'Write "* * * * *" for every minute, which is the highest frequency'
    when seconds < 3600 and seconds % 60 = 0 and 3600 % seconds = 0
      then format('Write "*/%s * * * *"', seconds / 60)
    when seconds = 3600 then 'Write "0 * * * *"'
    when seconds < 86400 and seconds % 3600 = 0 and 86400 % seconds = 0
      then format('Write "0 */%s * * *"', seconds / 3600)
    when seconds = 86400 then 'Write "0 0 * * *"'
    when seconds = 604800 then 'Write "0 0 * * SUN"'
    else 'Write a step that divides an hour or a day, as in "*/15 * * * *" or "0 */6 * * *", '
      || 'or have each run create the next one with send_at'
  end
  from (
    select sum(
      part[1]::bigint * case part[2] when 's' then 1 when 'm' then 60 when 'h' then 3600 else 86400 end
    )::bigint as seconds
    from regexp_matches(p_interval, '([0-9]{1,9}) ?([smhd])', 'g') as part
    where p_interval ~ '^(?:[0-9]{1,9} ?(?:[smhd]|(?:sec|second|min|minute|hour|day)s?) ?)+$'
  ) as total
$$;

-- Returns why a text does not have the form of five fields, and what to write instead, or null if it has that form.
-- It recognizes what other schedulers accept. p_text has single spaces.
create or replace function trunkline._cron_form_advice(p_text text, p_fields text[])
returns text
language plpgsql
immutable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_count constant integer := cardinality(p_fields);
  v_lower constant text collate "C" := lower(p_text collate "C");
  v_wrong_count constant text := format(
    'Must have five fields (minute, hour, day of month, month and day of week), but has %s', v_count
  );
  v_match text[];
begin
  if v_count = 5 and v_lower !~ '^[@"''`]|^(?:cron|rate|at|every)[[:>:]]|=' or trunkline._cron_macro(p_text) is not null then
    return null;
  end if;

  v_match := regexp_match(p_text, '(?i)^(?:cron_)?tz ?= ?["'']?([^ "'']+)["'']? ?(.*)$');
  if v_match is not null then
    return format('Pass %s as time_zone', v_match[1]) || coalesce(', and write "' || nullif(v_match[2], '') || '"', '');
  end if;
  v_match := regexp_match(v_lower, '^(?:rate ?[(] ?|@?every[[:>:]] ?|(?=[0-9]+ ?[a-z]+$))([^)]*)');
  if v_match is not null then
    return trunkline._cron_interval_advice(v_match[1]);
  end if;

  return case
    when v_lower ~ '^["''`]' then 'Remove the quotes'
    when v_lower ~ '^(?:at[[:>:]]|[0-9]{4}-[0-9]{2}-)' then 'To send once, pass the time as send_at instead of cron'
    when v_lower ~ '^cron[[:>:]]' then 'Write nothing but six fields in parentheses, as in "cron(0 6 ? * MON *)"'
    when v_lower ~ '^@(?:reboot|restart)[[:>:]]'
      then 'A schedule has no startup. Call send_message when your application starts'
    when trunkline._cron_macro(p_fields[1]) is not null
      then format('Write only "%s". The message_body says what to do, and time_zone sets the zone', p_fields[1])
    when trunkline._cron_macro('@' || p_text) is not null then format('Write "@%s"', p_text)
    when v_lower ~ '^@' then 'Write @hourly, @daily, @weekly, @monthly, @yearly or five fields, such as "* * * * *"'
    when p_fields[1] like '%=%' then 'Remove the variable, and write only the five fields'
    when v_count = 5 then null
    when v_count < 5 then v_wrong_count
    when p_text ~ ', | ,' and v_count - regexp_count(p_text, ', | ,') = 5
      then format('Remove the spaces beside commas, and write "%s"', regexp_replace(p_text, ' ?, ?', ',', 'g'))
    when upper(p_fields[6] collate "C") !~ '^(?:[0-9*?,/#LW-]|SUN|MON|TUE|WED|THU|FRI|SAT)+$' or p_fields[6] like '#%'
      then v_wrong_count || format(
        '. Write only "%s". The message_body says what to do, and time_zone sets the zone',
        array_to_string(p_fields[:5], ' ')
      )
    -- EventBridge and Quartz both require a ? in a day field, so its position tells them apart.
    when v_count = 6 and '?' in (p_fields[3], p_fields[5])
      then v_wrong_count || format('. For EventBridge''s syntax, write "cron(%s)"', p_text)
    when v_count = 6 and p_fields[6] ~ '[0-9]{4}'
      then v_wrong_count || '. A year needs EventBridge''s syntax, as in "cron(0 6 ? * MON 2030)"'
    when v_count = 7 and '?' in (p_fields[4], p_fields[6])
      then v_wrong_count || format('. Leave out the seconds, and write "cron(%s)"', array_to_string(p_fields[2:], ' '))
    when v_count = 6 then v_wrong_count
      || format('. If the first is seconds, leave it out and write "%s"', array_to_string(p_fields[2:], ' '))
      || case when p_fields[6] ~ '(?:^|[,-])[0-9]' then ', with names for the days if 1 is Sunday, as in Quartz' else '' end
    else v_wrong_count || '. Leave out the seconds, the year and anything after them'
  end;
end
$$;

-- Returns a warning if other schedulers give a valid expression another meaning, or null.
create or replace function trunkline._cron_warning(p_cron text)
returns text
language plpgsql
immutable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_fields constant text[] := trunkline._cron_fields(p_cron);
  v_cron constant bigint[] := trunkline._parse_cron(p_cron);
  v_days constant text collate "C" := upper(v_fields[3] collate "C");
  v_weekdays constant text collate "C" := upper(v_fields[5] collate "C");
  v_has_both constant boolean := not trunkline._is_cron_wildcard(v_days) and not trunkline._is_cron_wildcard(v_weekdays);
begin
  return format('The cron expression "%s" ', p_cron) || case
    when cardinality(v_fields) = 6 then null
    when v_has_both and (v_cron[3] & 4294967294 = 4294967294 or v_cron[5] & 127 = 127)
      then 'fires on days that match either day field, and one of them matches every day. '
        || 'To use only the other field, write * for that one.'
    when v_has_both and (v_days like '*%' or v_weekdays like '*%')
      then 'fires on days that match either the day of the month or the day of the week. Vixie cron and pg_cron require '
        || 'both if one of them starts with *. If you mean either, write a range instead of that *.'
    -- These characters come from Quartz, so the numbers may too.
    when (v_days || v_weekdays) ~ '[?#]|[0-9]L' and v_weekdays ~ '(?:^|[,-])[0-9]' and v_weekdays !~ '(?:^|[,-])0'
      then 'counts the days of the week from 1 for Monday, but EventBridge and Quartz count from 1 for Sunday. '
        || 'Write names, such as MON.'
  end;
end
$$;
