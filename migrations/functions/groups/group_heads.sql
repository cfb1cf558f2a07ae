-- Returns the first message of a group at or after an id, and sent after a time.
--
-- The condition is a range of (group_id, id), which only messages_group_idx can serve. With an equality the planner
-- may scan the whole queue by id when it believes the queue to be empty. Becomes part of the statement that calls it,
-- whose function has to switch off sequential scans, bitmap scans and sorts.
create or replace function trunkline._group_head(
  p_queue_id bigint,
  p_group_id text,
  p_from_id bigint,
  p_sent_after timestamptz
)
returns table (id bigint, visible_at timestamptz)
language sql
stable
begin atomic
  select message.id, message.visible_at
  from trunkline.messages as message
  where message.queue_id = p_queue_id
    and (message.group_id, message.id) >= (p_group_id, p_from_id)
    and message.group_id <= p_group_id
    and message.deduplication_id is not null
    and message.sent_at > p_sent_after
  order by message.group_id, message.id
  limit 1;
end;

-- Returns the last message of a group, at or after an id. Written as _group_head.
create or replace function trunkline._last_of_group(p_queue_id bigint, p_group_id text, p_from_id bigint)
returns table (group_id text, sent_at timestamptz)
language sql
stable
begin atomic
  select message.group_id, message.sent_at
  from trunkline.messages as message
  where message.queue_id = p_queue_id
    and (message.group_id, message.id) >= (p_group_id, p_from_id)
    and message.group_id <= p_group_id
    and message.deduplication_id is not null
  order by message.group_id desc, message.id desc
  limit 1;
end;

-- Returns the groups of a FIFO queue that were emptied last, without those that are confirmed empty, from the low-water
-- mark p_from on. They are the likeliest to have messages: a send that was under way when a group was emptied usually
-- commits soon after. Written as _group_head.
create or replace function trunkline._latest_emptied_groups(p_queue_id bigint, p_from timestamptz, p_limit integer)
returns table (group_id text, head_id bigint, tid tid)
language sql
stable
begin atomic
  select emptied.group_id, emptied.head_id, emptied.ctid
  from trunkline.message_groups as emptied
  where emptied.queue_id = p_queue_id
    and not emptied.is_confirmed_empty
    and emptied.emptied_at >= coalesce(p_from, '-infinity')
  order by emptied.emptied_at desc
  limit p_limit;
end;

-- Returns the heads of the groups that were emptied last and have messages sent after p_sent_after. Written as
-- _group_head.
--
-- All messages of a group have expired when its last one has. A scan from the head would pass each of them.
create or replace function trunkline._latest_emptied_heads(
  p_queue_id bigint,
  p_from timestamptz,
  p_examined integer,
  p_sent_after timestamptz
)
returns table (tid tid, id bigint, visible_at timestamptz)
language sql
stable
begin atomic
  select examined.tid, head.id, head.visible_at
  from trunkline._latest_emptied_groups(p_queue_id, p_from, p_examined) as examined
  cross join lateral trunkline._last_of_group(p_queue_id, examined.group_id, examined.head_id) as last
  -- By last.group_id, so that groups without such messages are left out first.
  cross join lateral trunkline._group_head(p_queue_id, last.group_id, examined.head_id, p_sent_after) as head
  where last.sent_at > p_sent_after;
end;

-- Returns the smallest visible_at of the heads of the p_examined groups that were emptied last. Messages sent until
-- p_sent_after do not count.
create or replace function trunkline._oldest_in_emptied_groups(
  p_queue_id bigint,
  p_from timestamptz,
  p_examined integer,
  p_sent_after timestamptz default '-infinity'
)
returns timestamptz
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  return (
    select min(head.visible_at)
    from trunkline._latest_emptied_heads(p_queue_id, p_from, p_examined, p_sent_after) as head
  );
end
$$;

-- Returns the heads of the emptied groups that have a message visible by p_until, if there are more emptied groups than
-- the p_examined that the caller has looked into. Without maintenance their number has no bound, so this starts from
-- the messages instead.
--
-- It starts at the commit horizon, which spares it the dead rows of an old snapshot. Only maintenance moves the horizon
-- past a send, and then examines the emptied groups itself.
create or replace function trunkline._stranded_heads(
  p_queue_id bigint,
  p_from timestamptz,
  p_examined integer,
  p_sent_after timestamptz,
  p_until timestamptz
)
returns table (tid tid, id bigint, visible_at timestamptz)
language plpgsql
stable
rows 1
set search_path = pg_catalog, pg_temp
as $$
declare
  v_visible_from timestamptz;
begin
  if not exists (select from trunkline._latest_emptied_groups(p_queue_id, p_from, p_examined + 1) offset p_examined) then
    return;
  end if;
  select greatest(horizon.horizon_at, p_sent_after) into v_visible_from
  from trunkline.commit_horizon as horizon
  order by horizon.version desc
  limit 1;

  return query
  with visible as materialized (
    select message.group_id
    from trunkline.messages as message
    where message.queue_id = p_queue_id
      and message.visible_at > '-infinity'
      and message.visible_at between v_visible_from and p_until
    order by message.visible_at
  )
  select latest.tid, head.id, head.visible_at
  from (select distinct visible.group_id from visible) as waiting
  cross join lateral (
    select known.ctid as tid, known.head_id, known.emptied_at
    from trunkline.message_groups as known
    where known.queue_id = p_queue_id and known.group_id = waiting.group_id
    order by known.changed_at desc
    limit 1
  ) as latest
  cross join lateral trunkline._group_head(p_queue_id, waiting.group_id, latest.head_id, p_sent_after) as head
  where latest.emptied_at is not null;
end
$$;
