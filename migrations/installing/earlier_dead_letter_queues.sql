-- A logical replica gets these rows from its publisher, and its own would collide with them. _recount_dead_letters adds
-- them once it has taken over.
do $$
begin
  if not exists (
    select from pg_catalog.pg_subscription_rel where srrelid = 'trunkline.queues'::regclass
    union all
    select from pg_catalog.pg_trigger
    where tgrelid = 'trunkline.schema_version'::regclass and tgname = 'ignore_replicated_changes'
  ) then
    perform trunkline._record_earlier_dead_letter_queues();
  end if;
end
$$;
