-- Runs one bounded step of a search. Pass next_cursor to the next call until it is null. Works on a replica.
create or replace function trunkline.search_messages(
  queue_name text,
  filter jsonb default null,
  max_number_of_messages bigint default 100,
  newest_first boolean default false,
  cursor text default null
)
returns table (messages json, examined integer, next_cursor text)
language plpgsql
stable
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_queue constant trunkline.queues := trunkline._find_queue(queue_name, 'peek');
  v_now constant timestamptz := clock_timestamp();
begin
  if max_number_of_messages is null or max_number_of_messages not between 1 and 1000 then
    perform trunkline._raise_invalid_number_of_messages(max_number_of_messages);
  end if;
  return query
  select
    trunkline._describe_messages(v_queue, step.ids, 'infinity', v_now, filter ->> 'state'), step.examined, step.next_cursor
  from trunkline._search_messages(
    v_queue, trunkline._require_json_object(filter, 'filter'), newest_first, max_number_of_messages::integer, cursor, v_now
  ) as step;
end
$$;

-- Returns the messages of message_peek in the format of search_messages, which includes their errors. For the CLI.
-- Once they have reached the setting trunkline.max_bytes, the remaining ones have only their id.
create or replace function trunkline._peek_messages(p_queue_name text, p_limit bigint, p_state text, p_newest_first boolean)
returns setof json
language plpgsql
stable
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  v_queue constant trunkline.queues := trunkline._find_queue(p_queue_name, 'peek');
  v_now constant timestamptz := clock_timestamp();
  v_free_bytes bigint := nullif(current_setting('trunkline.max_bytes', true), '');
  v_id bigint;
  v_message json;
begin
  if p_limit is null or p_limit not between 1 and 1000 then
    perform trunkline._raise_invalid_number_of_messages(p_limit);
  end if;
  -- One row per message: a thousand large bodies do not fit into one value.
  for v_id in select unnest(trunkline._peek_ids(v_queue, p_state, p_newest_first, p_limit, v_now)) loop
    v_message := case
      when v_free_bytes <= 0 then json_build_object('id', v_id::text)
      else trunkline._describe_messages(v_queue, array[v_id], 'infinity', v_now) -> 0
    end;
    v_free_bytes := v_free_bytes - octet_length(v_message::text);
    return next v_message;
  end loop;
end
$$;
