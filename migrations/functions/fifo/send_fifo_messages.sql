-- Stores messages in a FIFO queue. message_ids and sequence_numbers have a place for each message, in order; for a
-- duplicate they are those of the first send. outcomes is null when all messages are stored or duplicates. Otherwise it
-- has one for each message:
--
--   null                   stored, or a duplicate
--   'too_long'             over the queue's maximum size
--   'no_deduplication_id'  none given, and the queue does not make them from the content
--   'busy'                 another transaction sends to the group; only with p_is_autocommit
--
-- A null sender and empty texts mean what they mean in _send_standard_messages.
--
-- A group's messages are in the order in which their transactions commit, because the send lock of the group is taken
-- before a sequence number is drawn, and held until the commit.
--
-- With p_is_autocommit it raises 55P03 when another transaction sends with the same deduplication id to another group,
-- or has locked the row of a group that is confirmed empty. The error does not say which message it is about.
create or replace function trunkline._send_fifo_messages(
  p_queue trunkline.queues,
  p_message_ids uuid[],
  p_bodies text[],
  p_sizes_bytes integer[],
  p_attributes text[],
  p_trace_headers text[],
  p_group_ids text[],
  p_deduplication_ids text[],
  p_sender_ids text[],
  p_is_autocommit boolean default false,
  p_now timestamptz default null,
  out message_ids uuid[],
  out sequence_numbers bigint[],
  out outcomes text[]
)
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  -- The transaction has its id before it reads the clock. The commit horizon rests on that order.
  v_transaction_id constant xid8 := pg_current_xact_id();
  v_is_scoped_to_group constant boolean := (p_queue).deduplication_scope = 'messageGroup';
  v_now timestamptz;
  v_visible_at timestamptz;
  v_busy_groups text[];
  -- Null while all messages can be stored, which is nearly always.
  v_outcomes text[];
  v_ids bigint[];
  -- Whether the row of a message's group is in use. Null: not known.
  v_is_in_use boolean[];
  v_has_changed_scope boolean := true;
  v_are_all_first boolean := false;
  -- Whether a message is the first with its deduplication id. Null: all are.
  v_is_first boolean[];
  v_stored bigint;
  v_ignored text;
begin
  -- A subscript into a text array reads it from its start, which takes minutes for 100 000 messages. So the arrays are
  -- only read with unnest.
  if (p_queue).content_based_deduplication then
    p_deduplication_ids := array(
      select coalesce(nullif(given.deduplication_id, ''), encode(sha256(convert_to(given.body, 'UTF8')), 'hex'))
      from unnest(p_bodies, p_deduplication_ids) with ordinality as given (body, deduplication_id, ordinality)
      order by given.ordinality
    );
  end if;

  if (p_queue).maximum_message_size_bytes < any (p_sizes_bytes)
    -- The empty text sorts before all others, so this finds a missing or empty id.
    or ('' < all (p_deduplication_ids collate "C")) is not true
  then
    v_outcomes := array(
      select case
        when given.size_bytes > (p_queue).maximum_message_size_bytes then 'too_long'
        when nullif(given.deduplication_id, '') is null then 'no_deduplication_id'
      end
      from unnest(p_sizes_bytes, p_deduplication_ids) with ordinality
        as given (size_bytes, deduplication_id, ordinality)
      order by given.ordinality
    );
    v_busy_groups := trunkline._take_send_locks(
      (p_queue).id,
      array(
        select given.group_id
        from unnest(p_group_ids, v_outcomes) as given (group_id, outcome)
        where given.outcome is null
      ),
      p_is_autocommit
    );
  else
    v_busy_groups := trunkline._take_send_locks((p_queue).id, p_group_ids, p_is_autocommit);
  end if;
  if v_busy_groups <> '{}' then
    v_outcomes := array(
      select coalesce(given.outcome, case when given.group_id = any (v_busy_groups) then 'busy' end)
      from unnest(p_group_ids, v_outcomes) with ordinality as given (group_id, outcome, ordinality)
      order by given.ordinality
    );
  end if;
  if v_outcomes is not null then
    -- From here on only messages without such an outcome, which are stored.
    select
      coalesce(array_agg(given.message_id order by given.ordinality), '{}'),
      array_agg(given.body order by given.ordinality),
      array_agg(given.attributes order by given.ordinality),
      array_agg(given.trace_header order by given.ordinality),
      array_agg(given.group_id order by given.ordinality),
      array_agg(given.deduplication_id order by given.ordinality),
      array_agg(given.sender_id order by given.ordinality)
    into
      p_message_ids, p_bodies, p_attributes, p_trace_headers, p_group_ids, p_deduplication_ids, p_sender_ids
    from unnest(
      v_outcomes, p_message_ids, p_bodies, p_attributes, p_trace_headers, p_group_ids, p_deduplication_ids, p_sender_ids
    ) with ordinality as given (
      outcome, message_id, body, attributes, trace_header, group_id, deduplication_id, sender_id, ordinality
    )
    where given.outcome is null;
  end if;
  if p_message_ids = '{}' then
    outcomes := v_outcomes;
    return;
  end if;

  v_now := coalesce(p_now, clock_timestamp());
  v_visible_at := v_now + make_interval(secs => (p_queue).delay_seconds);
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
    into v_ids, v_is_in_use, v_has_changed_scope
    from (select nextval('trunkline.messages_id_seq') as id, unnest(p_group_ids) as group_id) as drawn
    left join lateral (
      select known.emptied_at is null as is_in_use
      from trunkline.message_groups as known
      where known.queue_id = (p_queue).id and known.group_id = drawn.group_id
      order by known.changed_at desc
      limit 1
    ) as latest on true;
  else
    v_ids := trunkline._draw_sequence_numbers(cardinality(p_message_ids));
  end if;

  -- Nearly always all deduplication ids are new. Then a plain insert takes half the time of one that looks for
  -- conflicts first. Only a statement of its own does this: a transaction with many subtransactions slows others down.
  if p_is_autocommit and not v_has_changed_scope then
    begin
      insert into trunkline.deduplications (queue_id, deduplication_id, scope, message_id, id, expires_at)
      select
        (p_queue).id,
        given.deduplication_id,
        case when v_is_scoped_to_group then given.group_id else '' end,
        given.message_id,
        given.id,
        v_now + interval '5 minutes'
      from (
        select
          unnest(p_deduplication_ids) as deduplication_id,
          unnest(p_group_ids) as group_id,
          unnest(p_message_ids) as message_id,
          unnest(v_ids) as id
      ) as given
      order by given.deduplication_id;
      v_are_all_first := true;
    exception when unique_violation then
      v_are_all_first := false;
    end;
  end if;
  if not v_are_all_first then
    select claimed.message_ids, claimed.ids, claimed.is_first
    into p_message_ids, v_ids, v_is_first
    from trunkline._deduplicate(p_queue, p_deduplication_ids, p_group_ids, p_message_ids, v_ids, v_now) as claimed;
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
      unnest(v_ids) as id,
      unnest(p_message_ids) as message_id,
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
      from unnest(p_group_ids, v_ids, v_is_first, v_is_in_use) as given (group_id, id, is_first, is_in_use)
      where given.is_first is not false and given.is_in_use is not true
    ) as opened
    where opened.ids is not null;
  end if;

  message_ids := p_message_ids;
  sequence_numbers := v_ids;
  if v_outcomes is not null then
    outcomes := v_outcomes;
    -- Back to a place for each message given.
    select
      array_agg(sent.message_id order by given.ordinality),
      array_agg(sent.id order by given.ordinality)
    into message_ids, sequence_numbers
    from (
      select
        listed.ordinality,
        case when listed.outcome is null then
          count(*) filter (where listed.outcome is null) over (order by listed.ordinality)
        end as accepted_number
      from unnest(v_outcomes) with ordinality as listed (outcome, ordinality)
    ) as given
    left join unnest(p_message_ids, v_ids) with ordinality as sent (message_id, id, accepted_number)
      using (accepted_number);
  end if;
end
$$;
