import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import type { Client } from 'pg';

function setCores(pid: number, cores: string): void {
  execFileSync('taskset', ['--all-tasks', '--pid', '--cpu-list', cores, String(pid)], {
    stdio: 'ignore',
  });
}

/**
 * Puts this process and the client's backend on one core, so that elapsed time is their CPU time. Returns a function that
 * frees this process again, or undefined unless both run on this Linux machine and `taskset` may move them.
 */
export async function pinToOneCore(client: Client): Promise<(() => void) | undefined> {
  const { rows } = await client.query<{ pid: number }>('select pg_backend_pid() as pid');
  const pid = rows[0]?.pid ?? 0;
  try {
    const status = readFileSync('/proc/self/status', 'utf8');
    const [, cores, core] = /^Cpus_allowed_list:\s*((\d+).*)$/m.exec(status) ?? [];
    // The backend of a remote PostgreSQL can have the number of any local process.
    const isLocal = readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes(` ${client.database} `);
    if (cores === undefined || core === undefined || !isLocal) {
      return undefined;
    }
    setCores(pid, core);
    setCores(process.pid, core);
    return () => setCores(process.pid, cores);
  } catch {
    return undefined;
  }
}
