-- State that lets servers reconcile forwarding queues and moves. docs/internals/routing.md has the invariants.

lock table trunkline.queues in access exclusive mode;

-- Of a forwarding queue: the columns of its home, as last copied.
alter table trunkline.queues add column home_columns jsonb;
-- The database that has handed the queue over. Null for a move that 0.1.0 began, which sets moves_from before that.
alter table trunkline.queues add column previous_home text;
-- When the queue was created or purged, by this database's clock. Older forwarded messages are discarded on arrival.
alter table trunkline.queues add column cleared_at timestamptz;
alter table trunkline.queues alter column cleared_at set default clock_timestamp();
-- Forwarding queues of 0.1.0 relay transfers from third databases. Once one has stopped, relayed messages have smaller
-- ids than relayed_until_id.
alter table trunkline.queues add column is_relay boolean;
alter table trunkline.queues add column relayed_until_id bigint;

create index queues_moves_from on trunkline.queues (moves_from) where moves_from is not null;

-- The only database that may store the transfer. Empty: this one.
alter table trunkline.transfers add column destination text;

-- Set until the new home is known to have taken the queue over.
alter table trunkline.queue_moves add column handover_id uuid;
-- Deduplication ids of messages with smaller ids are still to be copied to the new home. Null: done.
alter table trunkline.queue_moves add column copy_until_id bigint;
-- The last (deduplication_id, scope) that was copied.
alter table trunkline.queue_moves add column copied_through text[];
-- Everything before until_id has arrived. This is final.
alter table trunkline.queue_moves add column is_drained boolean;

update trunkline.transfers as transfer
set destination = queue.forwards_to
from trunkline.queues as queue
where queue.id = transfer.queue_id;

update trunkline.queue_moves as move
set copy_until_id = nextval('trunkline.messages_id_seq')
from trunkline.queues as queue
where queue.id = move.queue_id and queue.is_fifo;

-- As _copy_home_columns does.
update trunkline.queues
set is_relay = true,
    home_columns = jsonb_build_object(
      'message_retention_seconds', message_retention_seconds,
      'max_receive_count', max_receive_count,
      'deduplication_scope', deduplication_scope
    ),
    message_retention_seconds = 2147483647,
    max_receive_count = null,
    deduplication_scope = 'messageGroup',
    has_changed_deduplication_scope = true
where forwards_to is not null;
