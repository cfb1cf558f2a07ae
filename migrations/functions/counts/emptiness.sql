-- Returns whether the counts show that a queue has no messages in the snapshot of the statement. p_stored is its total
-- up to the delta p_folded_through. It may miss an empty queue, because it reads only a few deltas. Inlined.
--
-- Under light traffic most queues are empty at any moment, and maintenance then need not search their messages.
create or replace function trunkline._emptiness(p_queue_id bigint, p_stored bigint, p_folded_through bigint)
returns table (is_empty boolean)
language sql
stable
begin atomic
  select coalesce(p_stored = 0, false) and count(*) < 50 and coalesce(sum(unfolded.change), 0) = 0
  from (
    select delta.added - delta.removed as change
    from trunkline.count_deltas as delta
    where p_stored = 0 and (delta.queue_id, delta.id) > (p_queue_id, p_folded_through) and delta.queue_id <= p_queue_id
    limit 50
  ) as unfolded;
end;
