-- Adds a permission to the policy of a queue: these accounts may use these actions. The label names it.
create or replace function trunkline.add_permission(
  queue_name text,
  label text,
  aws_account_ids text[],
  actions text[]
)
returns void
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
begin
  perform trunkline._add_permission(
    (trunkline._lock_queue(queue_name)).id,
    (select settings.region from trunkline.settings),
    label,
    aws_account_ids,
    actions
  );
end
$$;

-- Removes the permission with this label from the policy of a queue.
create or replace function trunkline.remove_permission(queue_name text, label text)
returns void
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
begin
  perform trunkline._remove_permission((trunkline._lock_queue(queue_name)).id, label);
end
$$;
