-- A maintenance task that is waiting for the upgrade's locks resumes with its body of 0.9.0 to 0.10.0, which calls this.
create or replace function trunkline._pass_groups(p_queue_id bigint, p_limit integer)
returns boolean
language sql
return false;
