/**
 * Returns what holds in each of a number of steps: what was sampled in it or, without a sample, what held in the step
 * before. Undefined until the first sample.
 */
export function fillSteps<Sample>(
  samples: ReadonlyMap<number, Sample>,
  { first, count }: { first: number; count: number },
): (Sample | undefined)[] {
  let latest = samples.get(first - 1);
  return Array.from({ length: count }, (_, index) => {
    latest = samples.get(first + index) ?? latest;
    return latest;
  });
}
