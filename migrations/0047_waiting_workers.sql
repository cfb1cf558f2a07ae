-- The queues that a worker is holding back while it retries the jobs that a crash interrupted.
alter table trunkline.worker_reports add column waiting_queue_names text[];
