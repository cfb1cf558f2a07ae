import type { Benchmark } from '../harness/benchmark.ts';
import { measureOldSnapshot } from './old-snapshot.ts';
import { measureUnrelatedWriter } from './unrelated-writer.ts';

/** Receives beside long transactions. The duration applies to the old snapshot; the writer lasts a number of cycles. */
export const horizon: Benchmark = {
  seconds: 45,
  quickSeconds: 0.5,
  async run(run) {
    return { tables: [await measureUnrelatedWriter(run), ...(await measureOldSnapshot(run))] };
  },
};
