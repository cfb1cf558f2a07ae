-- The schedule of a job keeps its runs from piling up. docs/internals/schedules.md has the rules.

-- Returns those of the listed runs that are still in the queue, in order. The state is one of these:
--
--   new        it has never been received
--   running    a worker holds it
--   postponed  a worker has given it back without using an attempt
--   failed     its latest attempt threw, or its worker died
create or replace function trunkline._unfinished_runs(
  p_queue_id bigint,
  p_message_ids uuid[],
  out message_ids uuid[],
  out ids bigint[],
  out states text[]
)
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_message_id uuid;
  v_run record;
begin
  foreach v_message_id in array array_remove(p_message_ids, null) loop
    select
      id,
      message_id,
      case
        when received_at is null then 'new'
        when receipt_nonce is not null and visible_at > clock_timestamp() then 'running'
        when receipt_nonce is not null or last_error_at >= received_at then 'failed'
        else 'postponed'
      end as state
    into v_run
    from trunkline.messages
    where queue_id = p_queue_id and id = trunkline._embedded_row_id(v_message_id)
    limit 1;
    if v_run.message_id = v_message_id then
      message_ids := message_ids || v_message_id;
      ids := ids || v_run.id;
      states := states || v_run.state;
    end if;
  end loop;
end
$$;

-- Returns whether a schedule with these runs omits the one that is due.
create or replace function trunkline._omits_job_run(p_queue_id bigint, p_message_ids uuid[])
returns boolean
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_runs constant record := trunkline._unfinished_runs(p_queue_id, p_message_ids);
  v_newest_state constant text := v_runs.states[cardinality(v_runs.states)];
begin
  -- A FIFO receive delivers the later runs along with one that is being retried, but they still wait behind it.
  if v_newest_state = 'running' and cardinality(v_runs.ids) > 1 then
    return (
      select receive_count > 1 and (trunkline._require_queue(p_queue_id)).is_fifo
      from trunkline.messages
      where queue_id = p_queue_id and id = v_runs.ids[1]
      limit 1
    ) is true;
  end if;
  return coalesce(v_newest_state in ('new', 'postponed'), false);
end
$$;

-- Cancels the failed and postponed runs between the oldest and the newest, and returns the runs that remain. It skips
-- a locked message.
create or replace function trunkline._cancel_surplus_runs(p_account_id text, p_queue_name text, p_message_ids uuid[])
returns uuid[]
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_queue constant trunkline.queues := trunkline._require_queue(
    (select id from trunkline.queues where account_id = p_account_id and name = p_queue_name)
  );
  v_runs constant record := trunkline._unfinished_runs(v_queue.id, p_message_ids);
begin
  p_message_ids := v_runs.message_ids;
  for v_place in 2..coalesce(cardinality(v_runs.ids), 0) - 1 loop
    continue when v_runs.states[v_place] in ('new', 'running');
    if trunkline._delete_selected_batch(v_queue, array[v_runs.ids[v_place]], false, null, false) = '{done}' then
      p_message_ids := array_remove(p_message_ids, v_runs.message_ids[v_place]);
    end if;
  end loop;
  return p_message_ids;
end
$$;

-- Updates the earlier runs of a locked schedule that has just sent this message, which is null for an omitted run.
-- Returns the row's present TID. It leaves a plain schedule as it is. The caller then sets last_message_id.
create or replace function trunkline._note_job_run(p_tid tid, p_message_id uuid)
returns tid
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_schedule record;
  v_ids uuid[];
begin
  select account_id, queue_name, is_job, earlier_message_ids, last_message_id into v_schedule
  from trunkline.schedules
  where ctid = p_tid and is_job is not null and (p_message_id is not null or earlier_message_ids is not null);
  if not found then
    return p_tid;
  end if;
  -- is_job is false while a test skips time.
  if v_schedule.is_job and v_schedule.last_message_id is not null then
    v_ids := trunkline._cancel_surplus_runs(
      v_schedule.account_id, v_schedule.queue_name,
      v_schedule.earlier_message_ids || v_schedule.last_message_id || p_message_id
    );
  end if;
  p_message_id := coalesce(p_message_id, v_schedule.last_message_id);
  update trunkline.schedules
  set earlier_message_ids = nullif(array_remove(v_ids, p_message_id), '{}')
  where ctid = p_tid
  returning ctid into p_tid;
  return p_tid;
end
$$;

-- Does the same for the runs of a batch, and returns them with their present TIDs.
create or replace function trunkline._note_job_runs(p_runs trunkline.schedule_run[], p_message_ids uuid[])
returns trunkline.schedule_run[]
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_run trunkline.schedule_run;
  v_number integer := 0;
  v_noted trunkline.schedule_run[];
begin
  foreach v_run in array p_runs loop
    v_number := v_number + 1;
    v_run.tid := trunkline._note_job_run(v_run.tid, p_message_ids[v_number]);
    v_noted := array_append(v_noted, v_run);
  end loop;
  return v_noted;
end
$$;
