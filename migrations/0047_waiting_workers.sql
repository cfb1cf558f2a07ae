-- The jobs that a worker does not receive for now, in order to keep last attempts apart from the messages of a crash.
alter table trunkline.worker_reports add column waiting_queue_names text[];
