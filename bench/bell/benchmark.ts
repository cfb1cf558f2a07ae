import type { Benchmark, Report } from '../harness/benchmark.ts';
import { measureSendCost } from './send-cost.ts';
import { measureSlowCommits, tableOfRates } from './slow-commits.ts';

const cells = ['20ms', '2ms', 'cpu'];

/** What the trigger that wakes sleeping watchers costs the senders. */
export const bell: Benchmark = {
  seconds: 5,
  quickSeconds: 0.1,
  cells,
  async run(run) {
    const report: Required<Report> = { tables: [], notes: [], comparisons: [] };
    for (const cell of run.only ?? cells) {
      const isCpu = cell === 'cpu';
      const comparison = await (isCpu
        ? measureSendCost(run)
        : measureSlowCommits(run, Number.parseInt(cell, 10)));
      if (comparison === undefined) {
        const need = isCpu ? 'taskset and a local PostgreSQL' : 'durable commits and a superuser';
        report.notes.push(`${cell} is left out, because it needs ${need}.`);
      } else {
        report.tables.push(isCpu ? comparison.table() : tableOfRates(comparison));
        report.comparisons.push(comparison);
      }
    }
    return report;
  },
};
