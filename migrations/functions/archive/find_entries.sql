-- Returns the entries with these ids, in the order given. Inlined into the calling statement.
create or replace function trunkline._find_archive_entries(p_archive_id uuid, p_ids bigint[])
returns setof trunkline.archive_entries
language sql
stable
begin atomic
  select found.*
  from unnest(p_ids) with ordinality as given (id, position)
  cross join lateral (
    select *
    from trunkline.archive_entries as entry
    where entry.archive_id = p_archive_id and entry.id = given.id
    order by entry.archived_at desc
    limit 1
  ) as found
  order by given.position;
end;
