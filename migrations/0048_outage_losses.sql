-- The deliveries that a running consumer lost during an outage. Without such a row, a timeout looks like a crash.
-- This is a separate table, because the message may already be in another consumer's transaction.
create table trunkline.outage_losses (
  -- These three are copied from the message.
  queue_id bigint not null,
  id bigint not null,
  receive_count integer not null,
  -- Only a message's first loss is recorded. A handler that exhausts its pool causes an outage on every attempt.
  primary key (queue_id, id)
);
