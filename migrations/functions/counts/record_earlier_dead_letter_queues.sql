-- Releases before 2.0.0 did not record the dead-letter queue that a queue gave up. This finds those that hold its dead
-- letters by their counters. Archives have no such counters, so it also reads the changes of redrive policies.
create or replace function trunkline._record_earlier_dead_letter_queues()
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  insert into trunkline.earlier_dead_letter_queues (account_id, source_name, target_name)
  select source.account_id, source.name, earlier.target_name
  from (
    select ltrim(holder.account_id, '/'), counted.source_name, holder.name
    from (
      select queue_id, source_name from trunkline.dead_letter_counts
      union
      select queue_id, jsonb_object_keys(dead_letters) from trunkline.count_deltas where dead_letters is not null
    ) as counted
    join trunkline.queues as holder on holder.id = counted.queue_id
    union
    select account_id, queue_name, substring(details #>> '{changes,RedrivePolicy,from}' from ':([^:"]+)","maxReceiveCount"')
    from trunkline.event_log
    where action = 'set_queue_attributes'
  ) as earlier (account_id, source_name, target_name)
  join trunkline.queues as source on source.account_id = earlier.account_id and source.name = earlier.source_name
  where earlier.target_name <> split_part(coalesce(source.dead_letter_target_arn, ''), ':', 6)
  on conflict do nothing;
  perform trunkline._record_earlier_arrivals();
end
$$;
