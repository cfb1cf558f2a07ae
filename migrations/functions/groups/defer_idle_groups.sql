-- Defers idle groups, which a receive at p_claimed_at has claimed and found without a message to receive: sets their
-- rows by their heads, so that later receives do not see them. Then examines the next groups, and defers those that are
-- idle as well. deferred_count and examinable are the receive's running total and remaining budget. visible_from is the
-- last visible_at of the claimed groups, before which the receive need not look again.
--
-- It does not lock groups that have a message to receive, because this would hide them from other receives. It skips
-- what others have locked.
create or replace function trunkline._defer_idle_groups(
  p_queue trunkline.queues,
  p_idle trunkline.locked_group[],
  inout deferred_count integer,
  inout examinable integer,
  p_claimed_at timestamptz,
  p_now timestamptz default null,
  out visible_from timestamptz
)
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_tids constant tid[] := array(select claimed.tid from unnest(p_idle) as claimed);
  v_sent_after constant timestamptz := p_claimed_at - make_interval(secs => (p_queue).message_retention_seconds);
  v_first_unseen_id constant bigint := trunkline._first_unseen_id();
  -- Idle groups come in runs, as when all messages have expired, so the batch grows with the number found.
  v_examined constant integer := greatest(least(10 * (deferred_count + cardinality(p_idle)), examinable), 0);
  v_idle trunkline.locked_group[];
begin
  visible_from := (
    select max(known.visible_at)
    from trunkline.message_groups as known
    where known.ctid = any (v_tids) and known.queue_id + 0 = (p_queue).id and known.emptied_at + interval '0' is null
  );
  v_idle := p_idle || array(
    select row(locked.group_id, locked.head_id, locked.ctid)::trunkline.locked_group
    from (
      select ready.group_id, ready.head_id, ready.ctid as tid
      from trunkline.message_groups as ready
      where ready.queue_id = (p_queue).id
        and ready.emptied_at is null
        and ready.visible_at >= visible_from
        and ready.visible_at <= p_claimed_at
        and ready.ctid <> all (v_tids)
      order by ready.visible_at
      limit v_examined
    ) as examined
    left join lateral (
      select head.id, head.visible_at
      from trunkline._last_of_group((p_queue).id, examined.group_id, examined.head_id) as last
      cross join lateral trunkline._group_head((p_queue).id, last.group_id, examined.head_id, v_sent_after) as head
      where last.sent_at > v_sent_after
    ) as head on true
    join trunkline.message_groups as locked
      on locked.ctid = examined.tid and locked.queue_id + 0 = (p_queue).id
    where locked.emptied_at + interval '0' is null
      and locked.visible_at <= p_claimed_at
      and (head.id is null or head.visible_at > p_claimed_at or head.id >= v_first_unseen_id)
    for update of locked skip locked
  );
  deferred_count := deferred_count + cardinality(v_idle);
  examinable := examinable - v_examined - cardinality(p_idle);
  -- The time is read after rows are locked, so after the transaction has its id. The commit horizon rests on that
  -- order.
  perform trunkline._refresh_message_groups(p_queue, v_idle, false, coalesce(p_now, clock_timestamp()));
end
$$;
