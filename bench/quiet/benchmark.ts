import { existsSync } from 'node:fs';
import { basename, resolve } from 'node:path';
import type { Benchmark, Run } from '../harness/benchmark.ts';
import { closingAfter } from '../harness/closers.ts';
import { UsageError } from '../harness/options.ts';
import { Peers } from '../harness/peers.ts';
import { startApplication } from './application.ts';
import { type Contender, peers, trunkline, trunklineIn } from './contenders.ts';
import { type Figures, measureBacklog, measureIdle, measureTrickle, warmUp } from './phases.ts';
import { tablesOf } from './tables.ts';

const phases = ['idle', '5/s', '50/s', 'backlog'] as const;
const contenderCells = [trunkline, ...peers].map(({ cell }) => cell);

/** What workers for many kinds of job cost while they have little to do. */
export const quiet: Benchmark = {
  seconds: 20,
  quickSeconds: 0.2,
  cells: [...contenderCells, ...phases],
  async run(run) {
    const cells = select(run, contenderCells);
    const isSelected = ({ cell, isInstalled }: Contender) => isInstalled && cells.includes(cell);
    const ours = [...[trunkline].filter(isSelected), ...otherCheckout(run)];
    const attempts = new Peers(ours.map(({ name }) => name));
    const results = new Map<Contender, Figures>();
    for (const contender of [...ours, ...peers.filter(isSelected)]) {
      const figures = await attempts.attempt(contender.name, () => measure(run, contender));
      await run.postgres.dropDatabases();
      if (figures !== undefined) {
        results.set(contender, figures);
      }
    }
    return { tables: tablesOf(results, ours), notes: attempts.notes };
  },
};

/** Those that `--only` names, or all if it names none of them. */
function select<Cell extends string>({ only }: Run, cells: readonly Cell[]): readonly Cell[] {
  const named = cells.filter((cell) => only?.includes(cell));
  return named.length > 0 ? named : cells;
}

function otherCheckout({ checkout }: Run): Contender[] {
  if (checkout === undefined) {
    return [];
  }
  if (!existsSync(resolve(checkout, 'dist/client/index.js'))) {
    throw new UsageError(`${checkout} has no built Trunkline. Run npm run build there.`);
  }
  return [trunklineIn(checkout, 'checkout', `Trunkline in ${basename(checkout)}`)];
}

function measure(run: Run, contender: Contender): Promise<Figures> {
  return closingAfter(run.closeAtEnd, async (closeAfter) => {
    const { isQuick, seconds } = run;
    run.progress(`${contender.name}: warming up`);
    const url = await run.postgres.createEmptyDatabase('quiet');
    const application = await startApplication(contender, url, isQuick ? 2 : 4, closeAfter);
    if (!isQuick) {
      await warmUp(application);
    }
    const figures: Figures = {};
    for (const phase of select(run, phases)) {
      run.progress(`${contender.name}: ${phase}`);
      if (phase === 'idle') {
        figures.idle = await measureIdle(application, seconds * 1.5);
      } else if (phase === 'backlog') {
        figures.backlog = await measureBacklog(application, isQuick ? 1 : contender.backlogPerKind);
      } else {
        figures[phase] = await measureTrickle(application, Number.parseInt(phase, 10), seconds);
      }
    }
    return figures;
  });
}
