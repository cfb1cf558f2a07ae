-- A commit that notifies waits for a lock, and a lock timeout would roll the send back. The application's deferred
-- checks need that timeout, and a trigger cannot tell whether it is the last. But PostgreSQL runs the query of a cursor
-- WITH HOLD after all deferred triggers, so such a cursor rings and lifts the timeout.

-- Adds a queue to p_payloads, the payloads of this transaction's ring. If those are null, it declares the cursor.
create or replace function trunkline._postpone_ring(p_queue_id bigint, p_payloads text[])
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_max_queues constant integer := 20;
  v_payload constant text := case when cardinality(p_payloads) >= v_max_queues then '' else p_queue_id::text end;
  v_ignored text;
begin
  if p_payloads is null then
    v_ignored := trunkline._close_bell_cursor();
    -- The condition is false if the transaction goes on to drop or rename the schema.
    execute format(
      'declare trunkline_bell no scroll cursor with hold for '
      'select trunkline._ring_postponed(%s) '
      'where pg_function_is_visible(%s) is not null and to_regnamespace(''trunkline'') is not null',
      p_queue_id, 'trunkline._ring_postponed'::regproc::oid
    );
  elsif p_payloads && array[p_queue_id::text, ''] then
    return;
  end if;
  v_ignored := set_config('trunkline.bell', (p_payloads || v_payload)::text, true);
end
$$;

-- The query of the cursor, which runs during the commit.
create or replace function trunkline._ring_postponed(p_queue_id bigint)
returns void
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
as $$
declare
  -- RESET ALL may have cleared the setting.
  v_payloads constant text[] := coalesce(nullif(current_setting('trunkline.bell'), '')::text[], array['']);
  v_ignored text;
begin
  v_ignored := set_config('lock_timeout', '0', true);
  v_ignored := trunkline._notify_watchers(v_payloads);
  -- The cursor would outlast the transaction, and make COPY FREEZE fail in this session. It cannot close itself, so
  -- another count delta fires the trigger once more.
  if current_setting('transaction_read_only') = 'off' then
    v_ignored := set_config('trunkline.bell', 'rung', true);
    set constraints trunkline.ring_bell deferred;
    perform trunkline._wake_polls(p_queue_id);
  end if;
end
$$;

-- Closes the cursor if it exists. An earlier transaction may have failed to close it.
create or replace function trunkline._close_bell_cursor()
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  execute 'close trunkline_bell';
exception when invalid_cursor_name then
  null;
end
$$;
