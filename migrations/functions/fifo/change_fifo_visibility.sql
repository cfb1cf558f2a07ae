-- Changes how long in-flight messages of a FIFO queue stay hidden, counted from now. Returns one outcome for each
-- handle, in order:
--
--   changed   the message is hidden for the timeout, or visible at once for a timeout of 0
--   missing   the message is gone or expired
--   stale     the visibility timeout is over, the message was given back, or a later receive has it
--   too_long  the message would be hidden for longer since its receive than the settings allow
--   invalid   not a receipt handle of this queue
--   busy      another transaction has the group; only with p_is_autocommit, which does not wait for it
--
-- When several handles are of one message, the last one counts.
create or replace function trunkline._set_fifo_visibility(
  p_queue trunkline.queues,
  p_receipt_handles text[],
  p_timeouts_seconds integer[],
  p_is_autocommit boolean default false,
  p_now timestamptz default null
)
returns text[]
language plpgsql
set search_path = pg_catalog, pg_temp
set jit = off set plan_cache_mode = force_generic_plan set max_parallel_workers_per_gather = 0
set enable_seqscan = off set enable_hashjoin = off set enable_mergejoin = off
as $$
declare
  -- The transaction has its id before it reads the clock. The commit horizon rests on that order.
  v_transaction_id constant xid8 := pg_current_xact_id();
  v_ids bigint[];
  v_nonces bytea[];
  v_groups trunkline.locked_group[];
  v_now timestamptz;
  v_outcomes text[];
  v_tids tid[];
begin
  select array_agg(handle.id order by handle.ordinality), array_agg(handle.nonce order by handle.ordinality)
  into v_ids, v_nonces
  from trunkline._read_receipt_handles(p_receipt_handles) as handle;
  v_groups := trunkline._lock_group_rows((p_queue).id, v_ids, p_is_autocommit);
  if (p_queue).max_in_flight is not null then
    -- A locked message keeps its slot, so none is given away between reading the clock and extending the timeout.
    perform from trunkline.messages where queue_id = (p_queue).id and id = any (v_ids) for no key update skip locked;
  end if;
  v_now := coalesce(p_now, clock_timestamp());

  select
    array_agg(judged.outcome order by judged.ordinality),
    array_agg(judged.tid order by judged.ordinality)
  into v_outcomes, v_tids
  from (
    select
      found.ordinality,
      found.tid,
      case
        when (
            found.receipt_nonce = found.nonce
            or trunkline._is_receipt_nonce((p_queue).receipt_key, found.given_id, found.nonce)
          ) is not true
          then 'invalid'
        when found.id is null then 'missing'
        when found.group_id not in (select locked.group_id from unnest(v_groups) as locked)
          -- A group without a row has only expired messages, so there is nothing to lock. The same condition is in
          -- _delete_fifo_messages and _expire_messages.
          and exists (
            select
            from trunkline.message_group_names as name
            where name.queue_id = (p_queue).id and name.group_id = found.group_id
          )
          then 'busy'
        when found.sent_at <= v_now - make_interval(secs => (p_queue).message_retention_seconds) then 'missing'
        when found.receipt_nonce is distinct from found.nonce or found.visible_at <= v_now then 'stale'
        when v_now - found.received_at + make_interval(secs => found.seconds)
          > (select make_interval(secs => settings.visibility_timeout_limit_seconds) from trunkline.settings)
          then 'too_long'
        else 'changed'
      end as outcome
    -- Side by side, because a join may become a nested loop.
    from rows from (
      trunkline._find_messages((p_queue).id, v_ids), unnest(v_ids), unnest(v_nonces), unnest(p_timeouts_seconds)
    ) as found (
      ordinality, id, tid, group_id, receipt_nonce, visible_at, received_at, sent_at, given_id, nonce, seconds
    )
  ) as judged;

  if trunkline._must_announce_timeouts((p_queue).id, v_tids, p_timeouts_seconds, v_outcomes, v_now) then
    perform trunkline._wake_polls((p_queue).id);
  end if;
  update trunkline.messages as message
  set visible_at = v_now + make_interval(secs => latest.seconds)
  from (
    select distinct on (handle.tid) handle.tid, handle.seconds
    from unnest(v_tids, p_timeouts_seconds, v_outcomes) with ordinality as handle (tid, seconds, outcome, ordinality)
    where handle.outcome = 'changed'
    order by handle.tid, handle.ordinality desc
  ) as latest
  where message.ctid = latest.tid and message.queue_id + 0 = (p_queue).id;

  perform trunkline._refresh_message_groups(p_queue, v_groups, false, v_now);
  return coalesce(v_outcomes, '{}');
end
$$;
