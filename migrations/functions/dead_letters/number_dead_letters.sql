-- Returns the ids that moved or forwarded messages get in their new queue. If that is a FIFO queue, the caller holds
-- its send locks. p_last_id is the greatest of their present ids.
create or replace function trunkline._number_dead_letters(p_queue_id bigint, p_group_ids text[], p_last_id bigint)
returns bigint[]
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_ids constant bigint[] := (trunkline._number_messages(p_queue_id, p_group_ids)).ids;
begin
  -- Lookups by message ID rely on rising ids, but a copied database can have a sequence that is behind.
  if v_ids[1] <= p_last_id then
    return trunkline._draw_ids_after(cardinality(v_ids), p_last_id);
  end if;
  return v_ids;
end
$$;
