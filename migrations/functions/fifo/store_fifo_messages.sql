-- Numbers, deduplicates and inserts messages, and opens their groups. The caller holds the send locks and has a
-- transaction id. For a duplicate, the results are those of the first send. The batch's message IDs only supply the
-- random part of the real ones.
create or replace function trunkline._store_fifo_messages(
  p_queue trunkline.queues,
  p_batch trunkline.message_batch,
  p_is_autocommit boolean,
  p_now timestamptz,
  out message_ids uuid[],
  out ids bigint[]
)
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_now timestamptz;
  -- For each message, true if its group's row is in use, false if it is emptied, and null for _open_message_groups.
  v_is_in_use boolean[];
  v_numbered record;
  v_are_all_first boolean;
  v_claimed record;
  v_ignored text;
begin
  -- The commit horizon requires a transaction id and a write lock before the clock is read.
  lock table only trunkline.messages in row exclusive mode;
  v_now := coalesce(p_now, clock_timestamp());
  if p_is_autocommit then
    v_ignored := trunkline._limit_lock_waits();
  end if;
  v_numbered := trunkline._number_messages((p_queue).id, p_batch.group_ids);
  ids := v_numbered.ids;
  message_ids := p_batch.message_ids;
  for v_number in 1..cardinality(message_ids) loop
    continue when message_ids[v_number] is null;
    message_ids[v_number] := trunkline._message_id(message_ids[v_number], (p_queue).id, ids[v_number]);
  end loop;
  p_batch.message_ids := message_ids;
  -- Only a snapshot taken under the locks shows what others have changed.
  if current_setting('transaction_isolation') = 'read committed' then
    -- The server also reopens an emptied group that has earlier messages, which only _open_message_groups does.
    v_is_in_use := case
      when p_is_autocommit then array_replace(v_numbered.are_in_use, false, null)
      else v_numbered.are_in_use
    end;
    if p_is_autocommit and num_nulls(variadic message_ids) = 0 then
      v_are_all_first := trunkline._try_insert_deduplications(
        p_queue, p_batch.deduplication_ids, p_batch.group_ids, message_ids, ids, v_now
      );
    end if;
  end if;
  if v_are_all_first is not true then
    v_claimed := trunkline._deduplicate(p_queue, p_batch.deduplication_ids, p_batch.group_ids, message_ids, ids, v_now);
    message_ids := v_claimed.message_ids;
    ids := v_claimed.ids;
    if false = any (v_claimed.is_first) then
      p_batch.message_ids := array(
        select case when is_first then id end from unnest(v_claimed.is_first, message_ids) as given (is_first, id)
      );
    end if;
  end if;

  if trunkline._insert_messages(p_queue, p_batch, v_now, ids) = 0 then
    return;
  end if;
  if num_nulls(variadic v_is_in_use) is distinct from 0 then
    perform trunkline._open_message_groups(
      p_queue, opened.groups, opened.ids, v_now + make_interval(secs => (p_queue).delay_seconds), p_is_autocommit, v_now
    )
    from (
      select array_agg(given.group_id) as groups, array_agg(given.id) as ids
      from unnest(p_batch.group_ids, ids, p_batch.message_ids, v_is_in_use) as given (group_id, id, message_id, is_in_use)
      where given.message_id is not null and given.is_in_use is null
    ) as opened
    where opened.ids is not null;
  end if;
  -- This comes last, because it locks rows in any order.
  if false = any (v_is_in_use) then
    v_ignored := trunkline._reopen_message_groups(
      p_queue.id,
      p_batch.group_ids,
      array(
        select case when given.message_id is not null and not given.is_in_use then given.id end
        from (
          select unnest(ids) as id, unnest(p_batch.message_ids) as message_id, unnest(v_is_in_use) as is_in_use
        ) as given
      ),
      v_now + make_interval(secs => p_queue.delay_seconds),
      v_now
    );
  end if;
end
$$;
