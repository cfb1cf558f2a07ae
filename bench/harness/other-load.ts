import { readFile } from 'node:fs/promises';
import { cpus } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';

const sampleMs = 1_000;
/** An idle system uses a few hundredths of a core. */
const toleratedCores = 0.25;

/** The processor time of the whole machine so far. */
export interface MachineTimes {
  atMs: number;
  busyMs: number;
  /** The time that the host of a virtual machine has given to its other guests. Only Linux reports it. */
  stolenMs: number;
}

async function readTimes(): Promise<MachineTimes> {
  const stat = await readFile('/proc/stat', 'utf8').catch(() => '');
  return {
    atMs: performance.now(),
    busyMs: cpus().reduce((sum, { times }) => sum + times.user + times.nice + times.sys, 0),
    stolenMs: Number(stat.split(/\s+/)[8] ?? 0) * 10,
  };
}

/** The start and the end of a moment in which the benchmark did nothing. */
export type Pause = readonly [MachineTimes, MachineTimes];

export async function observePause(): Promise<Pause> {
  const start = await readTimes();
  await sleep(sampleMs);
  return [start, await readTimes()];
}

function coresOf([start, end]: Pause, field: 'busyMs' | 'stolenMs'): number {
  return (end[field] - start[field]) / (end.atMs - start.atMs);
}

/** Returns a warning if the benchmark between these pauses did not have the machine to itself. */
export function describeOtherLoad(before: Pause, after: Pause): string | undefined {
  const loads = [
    ['Other programs used', coresOf(before, 'busyMs'), 'before'],
    ['The host withheld', coresOf([before[0], after[1]], 'stolenMs'), 'during'],
    ['Other programs used', coresOf(after, 'busyMs'), 'after'],
  ] as const;
  const sentences = loads
    .filter(([, cores]) => cores > toleratedCores)
    .map(([subject, cores, when]) => `${subject} ${cores.toFixed(1)} cores ${when} the benchmark.`);
  return sentences.length > 0 ? `${sentences.join(' ')} Do not rely on its times.` : undefined;
}
