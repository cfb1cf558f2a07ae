/** Returns an expression that describes a process for an operator. A prepared transaction has a null PID. */
export function describeProcess(pid: string): string {
  return `coalesce(
    'process ' || ${pid} || coalesce((
      select format(' (%s)', concat_ws(
        ', ',
        'application_name ' || nullif(activity.application_name, ''),
        'role ' || activity.usename,
        activity.state,
        'transaction open for ' || date_trunc('second', clock_timestamp() - activity.xact_start)
      ))
      from pg_stat_activity as activity
      where activity.pid = ${pid}
    ), ''),
    'a prepared transaction'
  )`;
}
