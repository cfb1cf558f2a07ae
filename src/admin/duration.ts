const units = [
  ['d', 86_400],
  ['h', 3_600],
  ['m', 60],
  ['s', 1],
] as const;

/** Returns the seconds of a duration such as `12h`, or undefined if it is malformed. */
export function parseDuration(text: string): number | undefined {
  const [, count, suffix] = /^(\d{1,10}) ?([a-z])$/.exec(text) ?? [];
  const unit = units.find(([name]) => name === suffix);
  return unit && Number(count) * unit[1];
}

/** Returns a duration in its two largest units, such as `2h 5m`; `-` for none. */
export function duration(seconds: number | null): string {
  if (seconds === null) {
    return '-';
  }
  const first = units.findIndex(([, size]) => seconds >= size);
  if (first === -1) {
    return '0s';
  }
  let left = Math.floor(seconds);
  const parts = units.slice(first, first + 2).map(([unit, size]) => {
    const count = Math.floor(left / size);
    left %= size;
    return count > 0 ? `${count}${unit}` : '';
  });
  return parts.join(' ').trim();
}
