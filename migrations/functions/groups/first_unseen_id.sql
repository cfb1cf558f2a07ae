-- Returns the first id from which on a message may come after one of its group that this transaction does not see.
--
-- Within a message group ids are in the order of commits, so a snapshot has the first messages of a group up to some
-- message, and none after it. But under repeatable read a transaction may send a message after others that it does not
-- see. _note_unseen_ids records the first of its own in a table, because the session could change a setting.
create or replace function trunkline._first_unseen_id()
returns bigint
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
begin
  if current_setting('transaction_isolation') in ('repeatable read', 'serializable') then
    return coalesce(
      (
        select sent.first_id
        from trunkline.repeatable_read_sends as sent
        where sent.transaction_id = pg_current_xact_id_if_assigned()
      ),
      9223372036854775807
    );
  end if;
  return 9223372036854775807;
end
$$;

create or replace function trunkline._note_unseen_ids(p_first_id bigint)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  insert into trunkline.repeatable_read_sends (transaction_id, first_id)
  values (pg_current_xact_id(), p_first_id)
  on conflict do nothing;
end
$$;

-- Returns the ids of as many messages, which the caller adds to groups whose send locks it has.
create or replace function trunkline._draw_sequence_numbers(p_count integer)
returns bigint[]
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_ids constant bigint[] := array(select nextval('trunkline.messages_id_seq') from generate_series(1, p_count));
begin
  if current_setting('transaction_isolation') in ('repeatable read', 'serializable') then
    perform trunkline._note_unseen_ids(v_ids[1]);
  end if;
  return v_ids;
end
$$;

-- Returns the ids of as many messages, all greater than p_last_id, which one had in another database. So the sequence
-- numbers that a consumer sees do not fall when a queue moves or is copied.
create or replace function trunkline._draw_ids_after(p_count integer, p_last_id bigint)
returns bigint[]
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_ids constant bigint[] := trunkline._draw_sequence_numbers(p_count);
begin
  if v_ids[1] > p_last_id then
    return v_ids;
  end if;
  -- Callers hold send locks, so keeping this lock until the commit could deadlock.
  begin
    perform pg_advisory_xact_lock(hashtext('trunkline'), hashtext('raise message ids'));
    -- Others draw ids meanwhile, but never so many.
    perform setval('trunkline.messages_id_seq', p_last_id + 1000000)
    where pg_sequence_last_value('trunkline.messages_id_seq') <= p_last_id;
    raise exception 'The rollback releases the lock, and does not undo setval.';
  exception when raise_exception then
    null;
  end;
  return trunkline._draw_sequence_numbers(p_count);
end
$$;
