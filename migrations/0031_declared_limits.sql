-- The limits that a queues file last declared, such as {"maxInFlight": 10, "maxPerSecond": null}. A startup compares
-- its file with these, so that it keeps a limit that an operator has changed since.
alter table trunkline.queues add column declared_limits jsonb;

-- Earlier releases did not record whether a limit came from a file or from an operator.
update trunkline.queues
set declared_limits = jsonb_strip_nulls(jsonb_build_object(
  'maxInFlight', case when max_in_flight is not null then 'unknown' end,
  'maxPerSecond', case when max_per_second is not null then 'unknown' end
))
where max_in_flight is not null or max_per_second is not null;
