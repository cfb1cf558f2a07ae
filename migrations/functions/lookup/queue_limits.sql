-- Returns whether a queue has any limit. Inlined.
create or replace function trunkline._has_limits(p_queue trunkline.queues)
returns boolean
language sql
immutable
return num_nonnulls((p_queue).max_in_flight, (p_queue).max_per_second, (p_queue).max_in_flight_per_group) > 0;

-- Returns whether the messages that consumers hold occupy slots, of the queue or of their group. Inlined.
create or replace function trunkline._has_slots(p_queue trunkline.queues)
returns boolean
language sql
immutable
return num_nonnulls((p_queue).max_in_flight, (p_queue).max_in_flight_per_group) > 0;
