/**
 * A count remembers its matches in a bounded number of ranges of IDs, so that the action can keep to them however many
 * they are. Up to 500 matches have a range each, and are thus known exactly. Of 50,000, about 100 share a range.
 */
export interface MatchRange {
  first: string;
  last: string;
  count: number;
}

/** There can be twice as many ranges. They travel in each request, which Express limits to 100 kB by default. */
const exactMatches = 500;

/** @param ids in ascending order, and behind all of `ranges` */
export function addMatches(ranges: readonly MatchRange[], ids: readonly string[]): MatchRange[] {
  const total = ranges.reduce((sum, { count }) => sum + count, ids.length);
  const capacity = Math.ceil(total / exactMatches);
  const merged: MatchRange[] = [];
  for (const range of [...ranges, ...ids.map((id) => ({ first: id, last: id, count: 1 }))]) {
    const previous = merged.at(-1);
    if (previous && previous.count + range.count <= capacity) {
      previous.last = range.last;
      previous.count += range.count;
    } else {
      merged.push({ ...range });
    }
  }
  return merged;
}

/**
 * Selects the present matches that a confirmation covers. Unless every ID of a range was counted, a match that has
 * changed may be new, and is left. If the others are still more than were counted, the range is left whole, because
 * nothing says which of them are new.
 *
 * @param ids in ascending order
 * @param changed those that have changed since the count
 * @returns those IDs, and what the confirmation still allows behind `ids`
 */
export function takeConfirmed(
  ranges: readonly MatchRange[],
  ids: readonly string[],
  changed: ReadonlySet<string>,
): { taken: Set<string>; remaining: MatchRange[] } {
  const numbers = ids.map(BigInt);
  const taken: string[] = [];
  const remaining: MatchRange[] = [];
  let index = 0;
  const advanceTo = (id: bigint): number => {
    while ((numbers[index] ?? id) < id) {
      index += 1;
    }
    return index;
  };
  for (const range of ranges) {
    const [first, last] = [BigInt(range.first), BigInt(range.last)];
    const isExact = Number(last - first) + 1 === range.count;
    const within = ids
      .slice(advanceTo(first), advanceTo(last + 1n))
      .filter((id) => isExact || !changed.has(id));
    if (within.length <= range.count) {
      taken.push(...within);
    }
    if (within.length < range.count && last > (numbers.at(-1) ?? 0n)) {
      remaining.push({ ...range, count: range.count - within.length });
    }
  }
  return { taken: new Set(taken), remaining };
}
