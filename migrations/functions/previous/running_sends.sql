-- A send that is waiting for the upgrade's locks resumes with its 0.2.0 body. False makes it call _send_to_queue.
create or replace function trunkline._are_plain_messages(p_queue trunkline.queues, p_bodies text[])
returns boolean
language sql
stable
return false;
