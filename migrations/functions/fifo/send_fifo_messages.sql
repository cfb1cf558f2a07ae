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
  v_transaction_id constant xid8 := pg_current_xact_id();
  v_busy_groups text[];
  v_sent record;
begin
  -- The commit horizon requires a transaction id and a write lock before the clock is read.
  lock table only trunkline.messages in row exclusive mode;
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
    outcomes := array(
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
        from unnest(p_group_ids, outcomes) as given (group_id, outcome)
        where given.outcome is null
      ),
      p_is_autocommit
    );
  else
    v_busy_groups := trunkline._take_send_locks((p_queue).id, p_group_ids, p_is_autocommit);
  end if;
  if v_busy_groups <> '{}' then
    outcomes := array(
      select coalesce(given.outcome, case when given.group_id = any (v_busy_groups) then 'busy' end)
      from unnest(p_group_ids, outcomes) with ordinality as given (group_id, outcome, ordinality)
      order by given.ordinality
    );
  end if;
  if outcomes is not null then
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
      outcomes, p_message_ids, p_bodies, p_attributes, p_trace_headers, p_group_ids, p_deduplication_ids, p_sender_ids
    ) with ordinality as given (
      outcome, message_id, body, attributes, trace_header, group_id, deduplication_id, sender_id, ordinality
    )
    where given.outcome is null;
  end if;
  if p_message_ids = '{}' then
    return;
  end if;

  v_sent := trunkline._store_fifo_messages(
    p_queue, p_message_ids, p_bodies, p_attributes, p_trace_headers, p_group_ids, p_deduplication_ids, p_sender_ids,
    p_is_autocommit, p_now
  );
  message_ids := v_sent.message_ids;
  sequence_numbers := v_sent.ids;
  if outcomes is not null then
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
      from unnest(outcomes) with ordinality as listed (outcome, ordinality)
    ) as given
    left join unnest(v_sent.message_ids, v_sent.ids) with ordinality as sent (message_id, id, accepted_number)
      using (accepted_number);
  end if;
end
$$;
