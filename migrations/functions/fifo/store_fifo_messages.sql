-- Numbers, deduplicates and inserts messages, and opens their groups. The caller holds the send locks and has a
-- transaction id. For a duplicate, the results are those of the first send.
create or replace function trunkline._store_fifo_messages(
  p_queue trunkline.queues,
  inout message_ids uuid[],
  p_bodies text[],
  p_attributes text[],
  p_trace_headers text[],
  p_group_ids text[],
  p_deduplication_ids text[],
  p_sender_ids text[],
  p_is_autocommit boolean,
  p_now timestamptz,
  out ids bigint[]
)
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_now constant timestamptz := coalesce(p_now, clock_timestamp());
  v_visible_at constant timestamptz := v_now + make_interval(secs => (p_queue).delay_seconds);
  -- Whether the row of a message's group is in use. Null: not known.
  v_is_in_use boolean[];
  v_has_changed_scope boolean := true;
  v_are_all_first boolean;
  -- Whether a message is the first with its deduplication id. Null: all are.
  v_is_first boolean[];
  v_stored bigint;
  v_ignored text;
begin
  if p_is_autocommit then
    v_ignored := trunkline._limit_lock_waits();
  end if;
  -- Under the locks: numbers are drawn in the order given, and what others have changed before is seen. The arrays are
  -- in that order, too, as long as no aggregate here sorts.
  if current_setting('transaction_isolation') = 'read committed' then
    select
      array_agg(drawn.id),
      array_agg(coalesce(latest.is_in_use, false)),
      exists (
        select from trunkline.queues as queue
        where queue.id = (p_queue).id and queue.has_changed_deduplication_scope
      )
    into ids, v_is_in_use, v_has_changed_scope
    from (select nextval('trunkline.messages_id_seq') as id, unnest(p_group_ids) as group_id) as drawn
    left join lateral (
      select known.emptied_at is null as is_in_use
      from trunkline.message_groups as known
      where known.queue_id = (p_queue).id and known.group_id = drawn.group_id
      order by known.changed_at desc
      limit 1
    ) as latest on true;
  else
    ids := trunkline._draw_sequence_numbers(cardinality(message_ids));
  end if;

  if p_is_autocommit and not v_has_changed_scope then
    v_are_all_first := trunkline._try_insert_deduplications(
      p_queue, p_deduplication_ids, p_group_ids, message_ids, ids, v_now
    );
  end if;
  if v_are_all_first is not true then
    select claimed.message_ids, claimed.ids, claimed.is_first
    into message_ids, ids, v_is_first
    from trunkline._deduplicate(p_queue, p_deduplication_ids, p_group_ids, message_ids, ids, v_now) as claimed;
  end if;

  insert into trunkline.messages (
    queue_id, id, visible_at, sent_at, message_id, sender_id, group_id, deduplication_id, trace_header, attributes, body
  )
  select
    (p_queue).id,
    given.id,
    v_visible_at,
    v_now,
    given.message_id,
    coalesce(given.sender_id, (p_queue).account_id),
    given.group_id,
    given.deduplication_id,
    nullif(given.trace_header, ''),
    nullif(given.attributes, '')::jsonb,
    given.body
  from (
    select
      unnest(ids) as id,
      unnest(message_ids) as message_id,
      unnest(p_sender_ids) as sender_id,
      unnest(p_group_ids) as group_id,
      unnest(p_deduplication_ids) as deduplication_id,
      unnest(p_trace_headers) as trace_header,
      unnest(p_attributes) as attributes,
      unnest(p_bodies) as body,
      unnest(v_is_first) as is_first
  ) as given
  where given.is_first is not false;

  get diagnostics v_stored = row_count;
  if v_stored > 0 then
    insert into trunkline.count_deltas (queue_id, added, removed) values ((p_queue).id, v_stored, 0);
  end if;
  if v_stored > 0 and (false = any (v_is_in_use)) is not false then
    perform trunkline._open_message_groups(
      p_queue, opened.groups, opened.ids, v_visible_at, p_is_autocommit, v_now
    )
    from (
      select array_agg(given.group_id) as groups, array_agg(given.id) as ids
      from unnest(p_group_ids, ids, v_is_first, v_is_in_use) as given (group_id, id, is_first, is_in_use)
      where given.is_first is not false and given.is_in_use is not true
    ) as opened
    where opened.ids is not null;
  end if;
end
$$;
