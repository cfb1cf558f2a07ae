-- Runs one batch of a task for run_maintenance_step and returns the new state. An unfinished task goes to the back of
-- the pending ones. Batches are as large as those of a server (src/engine/maintenance).
create or replace function trunkline._run_maintenance_task(p_task text, p_state trunkline.maintenance_state)
returns trunkline.maintenance_state
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_rows constant integer := 2000;
  v_has_more boolean := false;
  v_queue_id bigint;
begin
  case p_task
    when 'catch up sequences' then
      perform trunkline._catch_up_sequences();
    when 'expire messages' then
      select run.removed >= v_rows into v_has_more from trunkline._expire_messages(v_rows) as run;
    when 'finish receives' then
      v_has_more := trunkline._finish_receive();
    when 'move messages' then
      select run.due_in_seconds <= 0 and pg_current_xact_id_if_assigned() is not null into v_has_more
      from trunkline._run_message_move_task(500) as run;
    when 'fold counts' then
      select run.has_more into v_has_more from trunkline._advance_commit_horizon() as run;
    when 'find noisy groups' then
      for v_queue_id in
        select id from trunkline._queues_to_examine() as id
        where id > coalesce(p_state.examined_queue_id, 0)
        order by id
      loop
        v_has_more := trunkline._find_noisy_groups(v_queue_id, 5000);
        exit when v_has_more;
        p_state.examined_queue_id := v_queue_id;
        v_has_more := pg_current_xact_id_if_assigned() is not null;
        exit when v_has_more;
      end loop;
      if not v_has_more then
        p_state.examined_queue_id := null;
      end if;
    when 'reap FIFO history' then
      select run.has_more, run.due_from into v_has_more, p_state.fifo_history_from
      from trunkline._reap_fifo_history(v_rows, p_state.fifo_history_from) as run;
    when 'reap queue tombstones' then
      v_has_more := trunkline._reap_queue_tombstones(v_rows) > 0;
    when 'trim archives' then
      v_has_more := trunkline._trim_archives(10000) >= 10000;
    when 'reap deduplication ids' then
      select run.next_page is not null, run.next_page into v_has_more, p_state.deduplications_page
      from trunkline._reap_deduplications(40, coalesce(p_state.deduplications_page, 0)) as run;
    when 'sample statistics' then
      select run.sampled_at into p_state.sampled_at from trunkline._sample_statistics(p_state.sampled_at) as run;
    when 'reap statistics' then
      v_has_more := trunkline._reap_statistics(v_rows) + trunkline._reap_delivery_failures(v_rows) > 0;
    when 'rescan low-water marks' then
      perform from trunkline._rescan_low_water_marks();
  end case;
  if v_has_more then
    p_state.pending_tasks := p_state.pending_tasks || p_task;
  end if;
  return p_state;
end
$$;
