import { setTimeout as sleep } from 'node:timers/promises';
import { median } from '../harness/statistics.ts';
import { kinds } from './adapter.ts';
import type { Application } from './application.ts';

const unrelatedPerSecond = 100;

/** Outlasts the ten seconds after which a pool of `pg` closes the connections of a busy start. */
const restMs = 12_000;

export async function warmUp(application: Application): Promise<void> {
  await measureTrickle(application, 20, 3);
  await sleep(restMs);
}

/** The median of about one sample a second. */
async function sampleConnections(application: Application, seconds: number): Promise<number> {
  const samples = Math.ceil(seconds);
  const counts: number[] = [];
  while (counts.length < samples) {
    await sleep((seconds * 1_000) / samples);
    counts.push(await application.countConnections());
  }
  return median(counts);
}

export async function measureIdle(application: Application, seconds: number) {
  const workersBeforeMs = await application.workersMs();
  const postgresBeforeMs = application.postgresMs();
  const startedAtMs = performance.now();
  const connections = await sampleConnections(application, seconds);
  const elapsedSeconds = (performance.now() - startedAtMs) / 1_000;
  return {
    postgresMsPerSecond: (application.postgresMs() - postgresBeforeMs) / elapsedSeconds,
    workersMsPerSecond: ((await application.workersMs()) - workersBeforeMs) / elapsedSeconds,
    connections,
  };
}

export async function measureTrickle(application: Application, perSecond: number, seconds: number) {
  const { sender, ledger } = application;
  const count = Math.ceil(perSecond * seconds);
  const postgresBeforeMs = application.postgresMs();
  const [commits, connections] = await Promise.all([
    sender('trickle', count, seconds),
    sampleConnections(application, seconds),
    application.commitUnrelated(unrelatedPerSecond, seconds),
  ]);
  await ledger.settle(count);
  return {
    postgresMsPerJob: (application.postgresMs() - postgresBeforeMs) / count,
    // A handler can start before the sender has read the answer to its commit.
    latencyMs: median(commits.map(([id, atMs]) => Math.max(ledger.ranAtMs(id) - atMs, 0))),
    connections,
  };
}

/** From the commit of the whole backlog to its last acknowledgement. */
export async function measureBacklog(application: Application, perKind: number) {
  const count = perKind * kinds.length;
  await application.sender('sendBacklog', perKind);
  const startedAtMs = performance.now();
  const postgresBeforeMs = application.postgresMs();
  await application.ledger.settle(count);
  return {
    jobsPerSecond: (count * 1_000) / (performance.now() - startedAtMs),
    postgresMsPerJob: (application.postgresMs() - postgresBeforeMs) / count,
  };
}

/** Without the phases that were left out. */
export interface Figures {
  idle?: Awaited<ReturnType<typeof measureIdle>>;
  '5/s'?: Awaited<ReturnType<typeof measureTrickle>>;
  '50/s'?: Awaited<ReturnType<typeof measureTrickle>>;
  backlog?: Awaited<ReturnType<typeof measureBacklog>>;
}
