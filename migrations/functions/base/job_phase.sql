-- Returns the phase of a message in its job's queue, as phaseOf in src/core/messages/message-status.ts
-- does. The view job_overview repeats the rule. Inlined.
create or replace function trunkline._job_phase(p_message trunkline.messages, p_now timestamptz)
returns text
language sql
immutable
return case
  when (p_message).visible_at <= p_now then case when (p_message).receive_count > 0 then 'retrying' else 'queued' end
  when (p_message).received_at is null and (p_message).receive_count = 0 then 'queued'
  when (p_message).received_at is not null and (p_message).receipt_nonce is null then 'retrying'
  else 'running'
end;
