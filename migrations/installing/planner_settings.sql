-- Makes functions that read and change messages use the indexes, whatever the statistics of the tables say. A queue is
-- often empty when statistics are taken, and a planner that believes it to be so reads whole tables for one row.
--
-- This is the one list of these settings. It runs after functions were installed, because `create or replace function`
-- removes settings. They stay in force in what a function calls, so a function is only listed when one of its callers
-- has fewer. A function that becomes part of the statement that calls it must not be here: settings would keep it from
-- that.
do $$
declare
  v_indexes constant text := 'set jit = off set plan_cache_mode = force_generic_plan
    set max_parallel_workers_per_gather = 0 set enable_seqscan = off';
  v_groups constant text[] := array[
    -- Scans in the order of an index.
    [
      v_indexes || ' set enable_bitmapscan = off set enable_sort = off',
      '_check_due_messages _end_move _find_noisy_groups _finish_receive _has_more_traffic_than _low_water_marks
      _given_back_low_water_mark _receive_messages_for_consumer
      _cancel_keyed_message _merge_keyed_copy _reap_message_keys _require_no_keys _store_keyed_message
      _reap_delivery_failures _reap_spent_tokens _report_reached_limit
      _claim_schedule_runs _lock_schedule list_schedules
      _count_hidden_messages _number_messages _try_to_add_to_group
      _count_by_source _count_retries _locate_messages _message_sources _weighted_messages _report_counts
      _message_low_water_mark _move_next_messages _next_transfer _oldest_message _open_message_groups _peek_ids
      _preferred_low_water_mark _queues_to_examine _queues_to_forward _reap_deduplications _reap_fifo_history
      _reap_queue_tombstones _reap_statistics _receive_fifo_messages _receive_messages _refresh_message_groups
      _deduplications_to_copy _places _report_group_head _report_in_flight _search_ids message_peek _maintenance_state _save_maintenance_state
      _search_messages _describe_messages _report_archive _trim_archives replay_messages _replay_entries _count_dead_letters _report_stuck_group'
    ],
    -- Scans in the order of an index and look-ups, of which some sort a few rows.
    [
      v_indexes || ' set enable_bitmapscan = off',
      '_catch_up_sequences _changed_queues _find_commits _find_idle_queues
      _delete_messages _drain_detour _expire_messages _last_on_detour _list_message_groups
      _list_queue_figures _queue_backlogs _lock_group_rows _look_for_work _queue_counts _queue_metrics _report_backlog
      _report_retrying _sampled_retrying _report_rates _report_dead_letters_waiting _report_oldest_visible_age
      _report_oldest_in_flight_age
      _report_group_depth _run_message_move_task _sample_statistics _sampled_figures _sampled_visible _show_messages'
    ],
    -- Look-ups by key.
    [
      v_indexes,
      '_add_fifo_messages _advance_commit_horizon _dead_letter_message _delete_fifo_messages _noisy_groups _send_fifo_messages
      record_message_error _store_transfer'
    ],
    -- Look-ups by key, and aggregates that rely on sorted input.
    [v_indexes || ' set enable_hashagg = off', '_publish'],
    -- One row by a key, or none. To plan such a statement takes longer than to run it.
    [
      'set plan_cache_mode = force_generic_plan',
      '_find_queue _require_home_queue _require_queue _send_message _send_standard_messages _watch_queue
      receive_message send_message_batch'
    ],
    -- Look-ups by key for each element of an array.
    [
      v_indexes || ' set enable_hashjoin = off set enable_mergejoin = off',
      '_set_fifo_visibility _change_visibility _delete_selected_messages _move_selected_messages _dead_letter_late_releases
      _send_due_schedules _store_schedule delete_schedule pause_schedule resume_schedule send_schedule_now
      _fail_message _release_messages _expedite_selection'
    ]
  ];
  v_group text[];
  v_signature text;
begin
  foreach v_group slice 1 in array v_groups loop
    for v_signature in
      select function.oid::regprocedure::text
      from regexp_split_to_table(v_group[2], '[[:space:]]+') as listed (name)
      join pg_proc as function
        on function.pronamespace = 'trunkline'::regnamespace and function.proname = listed.name
    loop
      execute format('alter function %s %s', v_signature, v_group[1]);
    end loop;
  end loop;
end
$$;
