create or replace function trunkline._deduplication_interval()
returns interval
language sql
immutable
parallel safe
return interval '5 minutes';

-- Returns the scope under which a new deduplication id is stored: its group, or an empty string for the whole queue.
create or replace function trunkline._deduplication_scope(p_queue trunkline.queues, p_group_id text)
returns text
language sql
immutable
parallel safe
return case when (p_queue).deduplication_scope = 'messageGroup' then p_group_id else '' end;

-- Claims deduplication ids for messages to send. Returns for each message, in order, the message id and the id (the
-- sequence number) that its sender gets, and whether it is the first with its deduplication id and so has to be stored.
-- A message without a message id claims nothing, and gets nulls.
--
-- It looks the ids up first, in both scopes, and inserts those that are not known. The primary key decides between two
-- sends with one id at the same time: the second waits for the first to commit, and then gets its ids. An id whose five
-- minutes are over is replaced. A row that the insert meets and does not replace is locked all the same, so that it
-- cannot be reaped before it is read. Ids are claimed in order, so that two calls cannot deadlock.
--
-- An id keeps the scope that the queue had when it was sent. It stays a duplicate within that scope when the queue gets
-- the other one, so that a send can be repeated across the change. Where an id is known in both scopes, the one within
-- the group counts.
create or replace function trunkline._deduplicate(
  p_queue trunkline.queues,
  p_deduplication_ids text[],
  p_group_ids text[],
  p_message_ids uuid[],
  p_ids bigint[],
  p_now timestamptz,
  out message_ids uuid[],
  out ids bigint[],
  out is_first boolean[]
)
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_expires_at timestamptz := p_now + trunkline._deduplication_interval();
  v_earlier_message_ids uuid[];
  v_earlier_ids bigint[];
  v_claimed bigint;
begin
  -- Nearly always no id is known, which is much cheaper to find out. Under serializable, this read would conflict with
  -- other senders' inserts into the same page, so the insert is left to find an id of the present scope.
  perform
  from (select unnest(p_deduplication_ids) as deduplication_id) as given
  cross join lateral (
    select
    from trunkline.deduplications as earlier
    where earlier.queue_id = (p_queue).id and earlier.deduplication_id = given.deduplication_id
    limit 1
  ) as known
  where current_setting('transaction_isolation') <> 'serializable' or p_queue.has_changed_deduplication_scope
  limit 1;
  if found then
    select array_agg(known.message_id order by given.ordinality), array_agg(known.id order by given.ordinality)
    into v_earlier_message_ids, v_earlier_ids
    from unnest(p_deduplication_ids, p_group_ids, p_message_ids) with ordinality
      as given (deduplication_id, group_id, message_id, ordinality)
    left join lateral (
      select earlier.message_id, earlier.id
      from trunkline.deduplications as earlier
      where earlier.queue_id = (p_queue).id
        and earlier.deduplication_id = given.deduplication_id
        and earlier.scope in ('', given.group_id)
        and earlier.expires_at > p_now
        and given.message_id is not null
      order by earlier.scope desc
      limit 1
    ) as known on true;
  end if;

  insert into trunkline.deduplications as known (
    queue_id, deduplication_id, scope, message_id, id, expires_at
  )
  select distinct on (given.deduplication_id, claimed.scope)
    (p_queue).id, given.deduplication_id, claimed.scope, given.message_id, given.id, v_expires_at
  from (
    select
      unnest(p_deduplication_ids) as deduplication_id,
      unnest(p_group_ids) as group_id,
      unnest(p_message_ids) as message_id,
      unnest(p_ids) as id,
      unnest(v_earlier_ids) as earlier_id
  ) as given
  cross join lateral (select trunkline._deduplication_scope(p_queue, given.group_id) as scope) as claimed
  where given.earlier_id is null and given.message_id is not null
  order by given.deduplication_id, claimed.scope, given.id
  on conflict on constraint deduplications_pkey do update
  set message_id = excluded.message_id, id = excluded.id, expires_at = excluded.expires_at
  where known.expires_at <= p_now;
  get diagnostics v_claimed = row_count;
  -- Nearly always all ids are new, and nothing is left to look up.
  if v_claimed = cardinality(p_ids) then
    message_ids := p_message_ids;
    ids := p_ids;
    is_first := array_fill(true, array[v_claimed::integer]);
    return;
  end if;

  select
    array_agg(coalesce(given.earlier_message_id, known.message_id) order by given.ordinality),
    array_agg(coalesce(given.earlier_id, known.id) order by given.ordinality),
    array_agg(coalesce(known.id = given.id and given.earlier_id is null, false) order by given.ordinality)
  into message_ids, ids, is_first
  from unnest(p_deduplication_ids, p_group_ids, p_message_ids, p_ids, v_earlier_message_ids, v_earlier_ids) with ordinality
    as given (deduplication_id, group_id, message_id, id, earlier_message_id, earlier_id, ordinality)
  left join lateral (
    -- Looked up one by one, because the planner would read a table that it believes to be empty as a whole for each.
    select claimed.message_id, claimed.id
    from trunkline.deduplications as claimed
    where claimed.queue_id = (p_queue).id
      and claimed.deduplication_id = given.deduplication_id
      and claimed.scope = trunkline._deduplication_scope(p_queue, given.group_id)
      -- An old snapshot also shows an expired row that has been reaped.
      and claimed.expires_at > p_now
      and given.message_id is not null
    limit 1
  ) as known on true;
end
$$;

-- The fast path of _deduplicate: claims the ids if all are new, in half the time, and returns whether they were. Only
-- for autocommit statements, because a transaction with many subtransactions slows others down.
create or replace function trunkline._try_insert_deduplications(
  p_queue trunkline.queues,
  p_deduplication_ids text[],
  p_group_ids text[],
  p_message_ids uuid[],
  p_ids bigint[],
  p_now timestamptz
)
returns boolean
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  insert into trunkline.deduplications (queue_id, deduplication_id, scope, message_id, id, expires_at)
  select
    (p_queue).id,
    given.deduplication_id,
    trunkline._deduplication_scope(p_queue, given.group_id),
    given.message_id,
    given.id,
    p_now + trunkline._deduplication_interval()
  from (
    select
      unnest(p_deduplication_ids) as deduplication_id,
      unnest(p_group_ids) as group_id,
      unnest(p_message_ids) as message_id,
      unnest(p_ids) as id
  ) as given
  -- After a change of scope, an id can also be claimed under the other key.
  where not exists (select from trunkline.queues where id = (p_queue).id and has_changed_deduplication_scope)
  order by given.deduplication_id;
  return found;
exception when unique_violation then
  return false;
end
$$;
