const units = [
  ['d', 86_400],
  ['h', 3_600],
  ['m', 60],
  ['s', 1],
] as const;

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
