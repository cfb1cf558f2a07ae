-- Returns whether a message has been received maxReceiveCount times in its queue. It may have been received in others
-- before. Without a limit none is exhausted. Becomes part of the statement that calls it, so it has no settings of its
-- own.
create or replace function trunkline._is_exhausted(p_message trunkline.messages, p_max_receive_count integer)
returns boolean
language sql
immutable
parallel safe
begin atomic
  select coalesce(
    (p_message).receive_count - coalesce((p_message).receive_count_on_arrival, 0) >= p_max_receive_count, false
  );
end;
