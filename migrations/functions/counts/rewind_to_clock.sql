-- Discards the marks, samples and totals that are later than p_now, after the clock was set back. What is written from
-- now on would come before them and be overlooked. The caller has the lock of _advance_commit_horizon.
create or replace function trunkline._rewind_to_clock(p_now timestamptz)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  -- Folding the empty deltas finds the marks again and takes new samples.
  with rewound as (
    update trunkline.queue_progress as progress
    set version = progress.version + 1,
        visible_from = '-infinity',
        emptied_from = '-infinity',
        preferred_from = '-infinity',
        given_back_from = case when progress.given_back_from is not null then timestamptz '-infinity' end,
        priority_from = null,
        last_received_at = case when progress.last_received_at > p_now then p_now else progress.last_received_at end,
        sampled_at = null,
        watched_until = null
    where greatest(
      progress.visible_from, progress.emptied_from, progress.preferred_from, progress.given_back_from,
      progress.priority_from[1], progress.priority_from[2], progress.sampled_at, progress.last_received_at
    ) > p_now
    returning progress.queue_id
  )
  insert into trunkline.count_deltas (queue_id, added, removed) select rewound.queue_id, 0, 0 from rewound;

  delete from trunkline.queue_statistics as sample where sample.sampled_at > '-infinity' and sample.sampled_at > p_now;
  delete from trunkline.archive_totals as totals where greatest(totals.counted_until, totals.trimmed_until) > p_now;

  -- Otherwise the messages that are being forwarded when that time comes would be discarded. The minute spares a purge
  -- that has committed since p_now. purged_at stays, because other databases take a change of it for another purge.
  update trunkline.queues
  set cleared_at = null
  where id = any (array(
    select id from trunkline.queues where cleared_at > p_now + interval '1 minute' for no key update skip locked
  ));
end
$$;

-- Returns the time of the commit horizon. One that is ahead of the clock guarantees nothing.
create or replace function trunkline._horizon_time(p_horizon trunkline.commit_horizon, p_now timestamptz)
returns timestamptz
language sql
immutable
return case when (p_horizon).horizon_at <= p_now then (p_horizon).horizon_at else '-infinity' end;
