-- Returns when a message first became due in its queue, or will. Retries and postponements do not change that, and
-- neither does replacing a job that has failed.
create or replace function trunkline._due_at(p_message trunkline.messages)
returns timestamptz
language sql
stable
return least((p_message).inherited_due_at, case
  when (p_message).dead_lettered_at is not null then (p_message).dead_lettered_at
  when (p_message).received_at is null then (p_message).visible_at
  else greatest(
    (p_message).sent_at,
    coalesce((p_message).first_received_at, (p_message).received_at) - make_interval(secs => (p_message).waited)
  )
end);

-- Returns the due time that a job inherits if it starts at p_starts_at. A debounced job is still late. One that the
-- sender has moved by more than 15 minutes, and by more than the queue's tags allow a job to take, has a new deadline.
create or replace function trunkline._inherited_due_at(
  p_due_at timestamptz, p_starts_at timestamptz, p_tags jsonb, p_now timestamptz
)
returns timestamptz
language sql
stable
return case
  when p_due_at is null then null
  when date_part('epoch', p_starts_at - p_now) <= greatest(900, nullif(trunkline._finish_within_seconds(p_tags), 'infinity'))
    then p_due_at
end;

-- Returns whether a message that was sent at p_sent_at has expired by p_retry_at.
create or replace function trunkline._expires_by(p_queue trunkline.queues, p_sent_at timestamptz, p_retry_at timestamptz)
returns boolean
language sql
stable
return p_sent_at + make_interval(secs => (p_queue).message_retention_seconds) <= p_retry_at;
