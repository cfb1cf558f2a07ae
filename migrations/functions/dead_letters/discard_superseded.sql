-- Discards locked jobs whose key has been sent again or canceled, and whose attempt has ended without success.
create or replace function trunkline._discard_superseded(p_queue trunkline.queues, p_tids tid[], p_now timestamptz)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  if p_queue.archive_id is not null then
    perform trunkline._archive_messages(p_queue, p_tids, 'discarded', p_now);
  end if;
  perform trunkline._remove_messages(p_queue.id, p_tids, 'discarded');
end
$$;

-- Discards the superseded jobs that a receive has met, except those that another transaction has locked.
create or replace function trunkline._discard_superseded_candidates(
  p_queue trunkline.queues,
  p_candidates trunkline.candidate[],
  p_now timestamptz
)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_tids constant tid[] := array(
    select locked.tid
    from unnest(p_candidates) as candidate
    cross join lateral (
      -- The candidate was read without a lock, so another row can have its TID by now.
      select message.ctid as tid
      from trunkline.messages as message
      where message.ctid = candidate.tid and message.queue_id + 0 = p_queue.id and message.id + 0 = candidate.id
        and message.visible_at + interval '0' = candidate.visible_at
      for update skip locked
    ) as locked
  );
begin
  perform trunkline._count_timeouts(p_queue.id, v_tids, null);
  perform trunkline._discard_superseded(p_queue, v_tids, p_now);
end
$$;
