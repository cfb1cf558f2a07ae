import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { peersDirectory, repository } from '../harness/paths.ts';
import type { Setup } from './adapter.ts';

export interface Contender {
  /** Its name for `--only`. */
  cell: string;
  name: string;
  library: Setup['library'];
  /** Selects the jobs that are not yet acknowledged. */
  unfinished: string;
  maxBacklogPerKind?: number;
  isInstalled: boolean;
}

export function trunklineIn(checkout: string, cell: string, name: string): Contender {
  const unfinished = 'select from trunkline.messages';
  return { cell, name, library: { checkout }, unfinished, isInstalled: true };
}

const unfinishedOf = {
  'pg-boss': `select from pgboss.job where name like 'kind-%' and state < 'completed'`,
  'graphile-worker': 'select from graphile_worker._private_jobs',
};

function peer(
  packageName: keyof typeof unfinishedOf,
  name: string,
  { isTuned }: { isTuned: boolean },
): Contender {
  return {
    cell: isTuned ? `${packageName}-tuned` : packageName,
    name,
    library: { adapter: resolve(peersDirectory, `${packageName}-quiet.mjs`), isTuned },
    unfinished: unfinishedOf[packageName],
    isInstalled: existsSync(resolve(peersDirectory, 'node_modules', packageName)),
  };
}

export const trunkline = trunklineIn(repository, 'trunkline', 'Trunkline');
export const graphileWorker = peer('graphile-worker', 'Graphile Worker, concurrency 1', {
  isTuned: false,
});
export const tunedGraphileWorker = peer('graphile-worker', 'Graphile Worker, tuned', {
  isTuned: true,
});

export const peers: Contender[] = [
  // A worker takes one job every two seconds, so the full backlog would last for hours.
  { ...peer('pg-boss', 'pg-boss', { isTuned: false }), maxBacklogPerKind: 20 },
  peer('pg-boss', 'pg-boss, tuned', { isTuned: true }),
  graphileWorker,
  tunedGraphileWorker,
];
