import { readdirSync, readFileSync } from 'node:fs';
import type { Client } from 'pg';

/** Linux counts in hundredths of a second, whatever the processor does. */
const ticksPerSecond = 100;

interface ProcessTimes {
  parentPid: number;
  /** Of all threads. */
  seconds: number;
  /** Of processes that it started and that have ended. */
  endedSeconds: number;
}

/** One after the other without promises, which would cost ten times as much: there are hundreds of processes. */
function readProc(pid: string | number, file: string): string | undefined {
  try {
    return readFileSync(`/proc/${pid}/${file}`, 'utf8');
  } catch {
    return undefined;
  }
}

/** Undefined: the process has ended, or the system is not Linux. */
function timesOf(pid: string | number): ProcessTimes | undefined {
  const stat = readProc(pid, 'stat');
  // The name comes first, in parentheses, and may have spaces.
  const fields = stat?.slice(stat.lastIndexOf(')') + 2).split(' ');
  const [parentPid = 0, user = 0, system = 0, endedUser = 0, endedSystem = 0] = [
    1, 11, 12, 13, 14,
  ].map((field) => Number(fields?.[field]));
  return (
    fields && {
      parentPid,
      seconds: (user + system) / ticksPerSecond,
      endedSeconds: (endedUser + endedSystem) / ticksPerSecond,
    }
  );
}

/** Processor time of a process so far, in seconds; undefined where the system does not tell. */
export function processorSeconds(pid: number): number | undefined {
  return timesOf(pid)?.seconds;
}

/** Processor time of the ended processes that a process has started, in seconds. */
export function endedProcessorSeconds(pid: number): number | undefined {
  return timesOf(pid)?.endedSeconds;
}

export function parentOf(pid: number): number | undefined {
  return timesOf(pid)?.parentPid;
}

/** Processor time of a whole PostgreSQL with its background processes; undefined when it is on another machine. */
export async function postgresProcessorSeconds(client: Client): Promise<number | undefined> {
  const { rows } = await client.query<{ pid: number }>('select pg_backend_pid() as pid');
  const postmasterPid = parentOf(rows[0]?.pid ?? 0);
  const postmaster = postmasterPid && timesOf(postmasterPid);
  if (!postmaster) {
    return undefined;
  }
  let seconds = postmaster.seconds + postmaster.endedSeconds;
  for (const pid of readdirSync('/proc')) {
    const times = /^\d+$/.test(pid) ? timesOf(pid) : undefined;
    seconds += times?.parentPid === postmasterPid ? times.seconds : 0;
  }
  return seconds;
}

/** Processor time of a process with one thread, to the nanosecond; undefined where the system does not tell. */
export function preciseSeconds(pid: number): number | undefined {
  const schedstat = readProc(pid, 'schedstat');
  return schedstat === undefined ? undefined : Number.parseInt(schedstat, 10) / 1e9;
}

/**
 * Processor time of a whole PostgreSQL except the given backends of a database; undefined when it is on another machine.
 * Only the sum of the processes that have ended is counted in ticks.
 */
export function precisePostgresSeconds(
  database: string,
  excludedPids: readonly [number, ...number[]],
): number | undefined {
  // The backend of a remote PostgreSQL can have the number of any local process.
  const isLocal = readProc(excludedPids[0], 'cmdline')?.includes(` ${database} `);
  const postmasterPid = isLocal ? parentOf(excludedPids[0]) : undefined;
  if (postmasterPid === undefined || preciseSeconds(postmasterPid) === undefined) {
    return undefined;
  }
  for (;;) {
    const endedSeconds = timesOf(postmasterPid)?.endedSeconds;
    const pids = readdirSync('/proc')
      .map(Number)
      .filter((pid) => pid > 0 && parentOf(pid) === postmasterPid && !excludedPids.includes(pid));
    const seconds = [postmasterPid, ...pids].reduce(
      (sum, pid) => sum + (preciseSeconds(pid) ?? 0),
      0,
    );
    // A process that has ended meanwhile may be in neither sum.
    if (endedSeconds === timesOf(postmasterPid)?.endedSeconds) {
      return seconds + (endedSeconds ?? 0);
    }
  }
}
