-- Zero turns the archive off. Maintenance then removes its entries, since no queue has their archive_id.
create or replace function trunkline._set_archive_retention(p_queue_id bigint, p_seconds bigint)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_queue trunkline.queues;
begin
  if p_seconds is null then
    raise exception 'The request must contain the parameter RetentionSeconds.' using errcode = 'TQ013';
  elsif p_seconds not between 0 and 31536000 then
    raise exception 'Value % for the archive retention is invalid. Reason: Must be between 1 and 31536000 seconds (365 days), or 0 for no archive.',
      p_seconds
      using errcode = 'TQ012';
  end if;
  v_queue := trunkline._require_locked_queue(p_queue_id);
  update trunkline.queues as queue
  set archive_retention_seconds = nullif(p_seconds, 0),
      archive_id = case when p_seconds > 0 then coalesce(queue.archive_id, gen_random_uuid()) end
  where queue.id = p_queue_id;
  perform trunkline._record_changes(
    v_queue,
    'set_archive_retention',
    jsonb_build_object('retention_seconds', coalesce(v_queue.archive_retention_seconds, 0)),
    jsonb_build_object('retention_seconds', p_seconds)
  );
end
$$;

-- Returns the time at which a queue's archive begins. Raises TQ012 if it has none: an empty result would suggest that
-- a message was never processed.
create or replace function trunkline._require_archive(p_queue trunkline.queues, p_now timestamptz default null)
returns timestamptz
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  if (p_queue).archive_id is null then
    raise exception 'The queue % has no archive.', (p_queue).name
      using errcode = 'TQ012', hint = 'Turn it on with set_archive_retention or `trunkline archive`.';
  end if;
  return coalesce(p_now, statement_timestamp()) - make_interval(secs => (p_queue).archive_retention_seconds);
end
$$;
