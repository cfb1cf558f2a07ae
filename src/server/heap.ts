import { PerformanceObserver } from 'node:perf_hooks';
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';

/** The young generation stops growing once it has reached this size. */
const youngGenerationBytes = 30 * 2 ** 20;

/**
 * V8 sizes its heap by the machine's memory, so on a large host most of a busy server's memory is garbage. This makes
 * it collect sooner, unless the operator has tuned the heap. It does not limit live data.
 */
export function limitHeapGrowth(environment: NodeJS.ProcessEnv): void {
  if (/semi.space|heap.growing/.test(`${process.execArgv} ${environment['NODE_OPTIONS']}`)) {
    return;
  }
  setFlagsFromString('--heap-growing-percent=100');
  // --max-semi-space-size is read only at launch. The space shrinks when idle, and must then be able to grow again.
  let wasFull = false;
  new PerformanceObserver(() => {
    const isFull = getHeapSpaceStatistics().some(
      (space) => space.space_name === 'new_space' && space.space_size >= youngGenerationBytes,
    );
    if (isFull !== wasFull) {
      wasFull = isFull;
      setFlagsFromString(`--semi-space-growth-factor=${isFull ? 1 : 2}`);
    }
  }).observe({ type: 'gc' });
}
