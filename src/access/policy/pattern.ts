import { LRUCache } from 'lru-cache';

export type Matcher = (text: string) => boolean;

/** Stand-ins for a literal `*` and `?`. Both are noncharacters, which Unicode reserves for internal use. */
const literalStar = '\ufdd0';
const literalQuestionMark = '\ufdd1';

/** Marks the `?` wildcard within a segment. No policy can contain this character. */
const anyCharacter = '\0';

/** Returns a pattern that matches only this string. */
export function escapePattern(text: string): string {
  return text.replaceAll('*', literalStar).replaceAll('?', literalQuestionMark);
}

export function unescapePattern(pattern: string): string {
  return pattern.replaceAll(literalStar, '*').replaceAll(literalQuestionMark, '?');
}

export function compilePatterns(patterns: readonly string[]): Matcher {
  const matchers = patterns.map(compilePattern);
  return (text) => matchers.some((matches) => matches(text));
}

/** Compiles a pattern in which `*` matches any characters and `?` matches one. Matching never backtracks. */
export function compilePattern(pattern: string): Matcher {
  const [first = '', ...middle] = pattern
    .replaceAll('?', anyCharacter)
    .split(/\*+/)
    .map(unescapePattern);
  const last = middle.pop();
  if (last === undefined) {
    return (text) => text.length === first.length && occursAt(first, text, 0);
  }
  return (text) => {
    if (!occursAt(first, text, 0)) {
      return false;
    }
    let position = first.length;
    for (const segment of middle) {
      const found = findSegment(segment, text, position);
      if (found < 0) {
        return false;
      }
      position = found + segment.length;
    }
    const end = text.length - last.length;
    return position <= end && occursAt(last, text, end);
  };
}

function occursAt(segment: string, text: string, start: number): boolean {
  for (let index = 0; index < segment.length; index += 1) {
    if (segment[index] !== text[start + index] && segment[index] !== anyCharacter) {
      return false;
    }
  }
  return true;
}

/** Like `indexOf`. Unless that is cheap, it tries all positions at once, one bit each, in one pass. */
function findSegment(segment: string, text: string, from: number): number {
  if (text.length <= 128 && !segment.includes(anyCharacter)) {
    return text.indexOf(segment, from);
  }
  const positions = characterPositions.memo(text);
  let ends = -1n << BigInt(from);
  for (let index = 0; index < segment.length && ends !== 0n; index += 1) {
    ends = (ends & (positions.get(segment.charAt(index)) ?? 0n)) << 1n;
  }
  const lowestBit = (ends & -ends).toString(16);
  const end = 4 * (lowestBit.length - 1) + Math.log2(Number(lowestBit[0]));
  return ends === 0n ? -1 : end - segment.length;
}

/** Where each character occurs in a string, as a bit set. Cached because many patterns test the same string. */
const characterPositions = new LRUCache<string, Map<string, bigint>>({
  max: 256,
  memoMethod(text) {
    const positions = new Map([[anyCharacter, (1n << BigInt(text.length)) - 1n]]);
    for (const [index, character] of text.split('').entries()) {
      positions.set(character, (positions.get(character) ?? 0n) | (1n << BigInt(index)));
    }
    return positions;
  },
});
