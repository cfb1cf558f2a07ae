-- Adds tags to a queue, in place of those with the same keys. They are text, json or jsonb.
create or replace function trunkline.tag_queue(queue_name text, tags anycompatible)
returns void
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
begin
  perform trunkline._tag_queue(
    (trunkline._lock_queue(queue_name)).id,
    trunkline._require_json_object(tags, 'Tags')
  );
end
$$;

-- Removes the tags with these keys from a queue. Keys that it does not have are ignored.
create or replace function trunkline.untag_queue(queue_name text, tag_keys text[])
returns void
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
begin
  perform trunkline._untag_queue((trunkline._lock_queue(queue_name)).id, tag_keys);
end
$$;

-- Returns the tags of a queue as a JSON object of texts.
create or replace function trunkline.list_queue_tags(queue_name text)
returns jsonb
language plpgsql
stable
security definer
set search_path = pg_catalog, pg_temp
as $$
begin
  return (trunkline._find_queue(queue_name, 'any')).tags;
end
$$;
