import type { Pool, PoolClient } from 'pg';
import { allTables } from './exclusively.ts';

/**
 * Time passes by moving every stored time into the past, so Trunkline's functions need no test clock. Only cron needs a
 * calendar: the real one plus everything skipped since the reset. The callers have locked the tables.
 */

/** @param skippedSeconds before this call */
export async function advanceTime(
  client: PoolClient,
  seconds: number,
  skippedSeconds: number,
): Promise<void> {
  await client.query(`select pg_advisory_xact_lock(hashtext('trunkline'), hashtext('schedules'))`);
  await shiftTimes(client, -seconds);
  await shiftErrorTimes(client, -seconds);
  // These say where and when each task stopped. Without them, it starts over, as it does in a new server.
  await client.query('update trunkline.maintenance_state set task_states = null');
  if (seconds > 0) {
    // A skip also passes the rate's margin, so that one second refills a whole rate.
    await client.query(
      `update trunkline.limited_receives
      set received_at = received_at - trunkline._rate_margin()
      from trunkline.queues
      where queue_key = trunkline._limits_key(receipt_key)
        and received_at <= now() - trunkline._rate_window(max_per_second) + trunkline._rate_margin()`,
    );
  }
  const totalSeconds = skippedSeconds + seconds;
  await shiftTimes(client, totalSeconds, 'trunkline.schedules');
  await planCronRuns(client, skippedSeconds);
  await suspendJobRules(client);
  // One call for each due time, because a late call would merge or skip missed runs. Each starts behind the
  // dead rows of the previous ones.
  await client.query(
    `set local enable_seqscan = off;
    do $$
    declare
      v_end constant timestamptz := now() + make_interval(secs => ${totalSeconds});
      v_from timestamptz := '-infinity';
      v_now timestamptz;
    begin
      loop
        v_now := least(v_end, (
          select attempt_at from trunkline.schedules
          where attempt_at >= v_from and failing_since is null
          order by attempt_at
          limit 1
        ));
        continue when (trunkline._send_due_schedules(
          2000, jsonb_build_object('started_at', v_now, 'from', array[v_from]), v_now
        )).has_more;
        exit when v_now = v_end;
        v_from := v_now;
      end loop;
    end $$;
    reset enable_seqscan`,
  );
  await restoreJobRules(client);
  await shiftTimes(client, -totalSeconds, 'trunkline.schedules');
  // An empty delta wakes the receives that are waiting.
  await client.query(
    'insert into trunkline.count_deltas (queue_id, added, removed) select id, 0, 0 from trunkline.queues',
  );
}

/**
 * Nothing can receive a job's run during the skip, so its schedule would omit all the others. That is right only for a
 * schedule whose group is paused, or that has an unfinished run that has already started.
 */
async function suspendJobRules(client: PoolClient): Promise<void> {
  await client.query(
    `update trunkline.schedules as schedule set is_job = false
    where is_job and not exists (
      select
      from trunkline.queues as queue
      where (queue.account_id, queue.name) = (schedule.account_id, schedule.queue_name) and (
        'new' <> any ((trunkline._unfinished_runs(queue.id, earlier_message_ids || last_message_id)).states)
        or coalesce(group_id, trunkline._group_of_key(queue, trunkline._key_of_job_schedule(schedule.name, queue.name)))
          = any (trunkline._paused_groups(queue, now()))
      )
    )`,
  );
}

/** The schedules learn of their runs only now, because a list that grew with each run would take quadratic time. */
async function restoreJobRules(client: PoolClient): Promise<void> {
  await client.query(
    `update trunkline.schedules as schedule
    set earlier_message_ids = nullif(array_remove(run.message_ids, last_message_id), '{}')
    from (
      select queue_id, attributes #>> '{Trunkline.ScheduleName,StringValue}' as name,
        array_agg(message_id order by id) as message_ids
      from trunkline.messages
      group by 1, 2
    ) as run
    join trunkline.queues as queue on queue.id = run.queue_id
    where not is_job
      and (schedule.account_id, schedule.queue_name, schedule.name) = (queue.account_id, queue.name, run.name);
    update trunkline.schedules set is_job = true where not is_job`,
  );
}

/** Sets each recurring schedule to its next time on a calendar that is ahead by the given time. */
export async function planCronRuns(client: PoolClient, aheadSeconds: number): Promise<void> {
  await client.query(
    `update trunkline.schedules
    set (due_at, attempt_at) = (
      select coalesce(next, due_at), coalesce(next, attempt_at)
      from trunkline._next_cron_time(trunkline._parse_cron(cron), time_zone, now() + make_interval(secs => $1)) as next
    )
    where cron is not null and attempt_at is not null and failing_since is null`,
    [aheadSeconds],
  );
}

export async function isOneOffDue(pool: Pool): Promise<boolean> {
  const { rows } = await pool.query(
    'select from trunkline.schedules where cron is null and attempt_at <= now() limit 1',
  );
  return rows.length > 0;
}

/**
 * PostgreSQL checks a key after each row, so a time could collide with one that has yet to move. A time that is part of
 * a key therefore first goes this much further, where no other is, and then comes back.
 */
const detourHours = 1_000 * 365 * 24;

async function shiftTimes(client: PoolClient, seconds: number, table?: string): Promise<void> {
  const { rows } = await client.query<{ statement: string }>(
    `select format(
      'update %s set %s',
      name,
      string_agg(format(
        case
          when atttypid = 'timestamptz'::regtype then '%1$I = %1$I + %2$s'
          else '%1$I = array(select unnest(%1$I) + %2$s)'
        end,
        attname, format('make_interval(hours => %s, secs => %s)', step.hours, step.seconds)
      ), ', ')
    ) as statement
    from (${allTables}) as known
    join pg_attribute on attrelid = known.oid
    cross join lateral (
      select exists (select from pg_index where indrelid = known.oid and indisunique and attnum = any (indkey))
    ) as key (has_column)
    join (values (1, false, 0, $1::float8), (1, true, ${detourHours}, $1), (2, true, -${detourHours}, 0))
      as step (number, is_for_key, hours, seconds) on is_for_key = key.has_column
    where nspname = 'trunkline' and name = coalesce($2, name)
      and atttypid in ('timestamptz'::regtype, 'timestamptz[]'::regtype) and attgenerated = ''
    group by name, step.number
    order by step.number`,
    [seconds, table],
  );
  await client.query(rows.map(({ statement }) => statement).join(';\n'));
}

/** The times of a message's earlier errors are stored in JSON. */
async function shiftErrorTimes(client: PoolClient, seconds: number): Promise<void> {
  for (const table of ['messages', 'archive_entries']) {
    await client.query(
      `update trunkline.${table}
      set earlier_errors = (
        select jsonb_agg(
          trunkline._error_history(
            null, entry ->> 'error', (entry ->> 'at')::timestamptz + make_interval(secs => $1), (entry ->> 'attempt')::integer
          ) -> 0
          order by position
        )
        from jsonb_array_elements(earlier_errors) with ordinality as errors (entry, position)
      )
      where earlier_errors <> '[]'`,
      [seconds],
    );
  }
}
