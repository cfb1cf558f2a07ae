import { expect, it } from 'vitest';
import {
  addMatches,
  type MatchRange,
  takeConfirmed,
} from '../../../src/admin/repair/confirmed-matches.ts';

/** Beyond 2^53, where a number would confuse neighbors. */
function idsWhere(length: number, matches: (index: number) => boolean): string[] {
  return Array.from({ length }, (_, index) => index)
    .filter(matches)
    .map((index) => String(2n ** 60n + BigInt(index)));
}

function count(ids: string[]): MatchRange[] {
  let ranges: MatchRange[] = [];
  for (let index = 0; index < ids.length; index += 5_000) {
    ranges = addMatches(ranges, ids.slice(index, index + 5_000));
  }
  return ranges;
}

/** Its steps end elsewhere than those of the count, and inside ranges. */
function act(confirmed: MatchRange[], ids: string[], changed: string[] = []): string[] {
  const all: string[] = [];
  let ranges = confirmed;
  for (let index = 0; index < ids.length; index += 777) {
    const { taken, remaining } = takeConfirmed(
      ranges,
      ids.slice(index, index + 777),
      new Set(changed),
    );
    all.push(...taken);
    ranges = remaining;
  }
  return all;
}

it('takes only the very matches of a count of 500, even if others have replaced some', () => {
  const confirmed = count(idsWhere(1_000, (index) => index % 2 === 0));
  expect(
    act(
      confirmed,
      idsWhere(1_200, (index) => index % 3 === 0),
    ),
  ).toEqual(idsWhere(1_000, (index) => index % 6 === 0));
});

it('takes all of a large count, or what is left of it, from a position that Express accepts', () => {
  const ids = idsWhere(120_000, (index) => index % 2 === 0);
  const confirmed = count(ids);
  expect(JSON.stringify(confirmed).length).toBeLessThan(80_000);
  expect(act(confirmed, ids)).toEqual(ids);
  const fewer = ids.filter((_, index) => index % 7 > 0);
  expect(act(confirmed, fewer)).toEqual(fewer);
});

it('never takes more of a range than was counted, even over several steps', () => {
  const [first = '', last = ''] = idsWhere(2_000, (index) => index % 1_999 === 0);
  const taken = act(
    [{ first, last, count: 1_000 }],
    idsWhere(2_000, () => true),
  );
  expect(taken).toHaveLength(777);
});

it('leaves only the range in which a match is new', () => {
  const ids = idsWhere(2_000, (index) => index % 2 === 0);
  const grown = idsWhere(2_000, (index) => index % 2 === 0 || index === 1);
  expect(act(count(ids), grown)).toEqual(ids.slice(2));
});

it('leaves a match that has changed, unless every ID of its range was counted', () => {
  const ids = idsWhere(600, (index) => index !== 1);
  expect(act(count(ids), ids, ids)).toEqual(ids.slice(2));
});
