const whole = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });
const compact = new Intl.NumberFormat('en', { notation: 'compact', maximumFractionDigits: 1 });
const oneDigit = new Intl.NumberFormat('en', { maximumFractionDigits: 1 });

/** What stands where a figure is not known, or where there is none. */
export const none = '–';

export function formatCount(count: number | null): string {
  return count === null ? none : whole.format(count);
}

/** For narrow places: 12,345,678 is 12.3M. */
export function formatShort(count: number): string {
  return count < 10_000 ? whole.format(count) : compact.format(count);
}

export function formatRate(perMinute: number | null): string {
  if (perMinute === null) {
    return none;
  }
  return perMinute < 10 ? oneDigit.format(perMinute) : formatShort(perMinute);
}

/** Rounding never turns a few failures into none, or most into all. */
export function formatShare(share: number | null): string {
  if (share === null) {
    return none;
  }
  if (share > 0 && share < 0.01) {
    return '<1%';
  }
  return `${Math.min(Math.round(share * 100), share < 1 ? 99 : 100)}%`;
}

const units = [
  { name: 'y', seconds: 365 * 86_400 },
  { name: 'd', seconds: 86_400 },
  { name: 'h', seconds: 3600 },
  { name: 'min', seconds: 60 },
  { name: 's', seconds: 1 },
] as const;

/** The two largest units: `2 d 4 h`. */
export function formatDuration(seconds: number | null): string {
  if (seconds === null) {
    return none;
  }
  if (seconds < 1) {
    return '0 s';
  }
  const first = units.findIndex((unit) => seconds >= unit.seconds);
  let left = Math.floor(seconds);
  return units
    .slice(first, first + 2)
    .flatMap((unit) => {
      const count = Math.floor(left / unit.seconds);
      left -= count * unit.seconds;
      return count === 0 ? [] : [`${count} ${unit.name}`];
    })
    .join(' ');
}

/** Like `formatDuration`, but precise below a minute. */
export function formatLatency(seconds: number): string {
  if (seconds < 1) {
    return `${whole.format(seconds * 1000)} ms`;
  }
  return seconds < 60 ? `${oneDigit.format(seconds)} s` : formatDuration(seconds);
}

const clock = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'medium' });

export const localZone = clock.resolvedOptions().timeZone;

export function formatTime(time: string | null): string {
  return time === null ? none : clock.format(new Date(time));
}

/** How long ago a time was, by the clock of this machine; never negative. */
export function secondsSince(time: string): number {
  return Math.max(0, (Date.now() - Date.parse(time)) / 1000);
}

export function secondsUntil(time: string): number {
  return Math.max(0, (Date.parse(time) - Date.now()) / 1000);
}

export function formatBytes(bytes: number): string {
  if (bytes < 1024) {
    return `${bytes} B`;
  }
  if (bytes >= 1024 ** 3) {
    return `${oneDigit.format(bytes / 1024 ** 3)} GiB`;
  }
  return bytes < 1024 ** 2
    ? `${oneDigit.format(bytes / 1024)} KiB`
    : `${oneDigit.format(bytes / 1024 ** 2)} MiB`;
}

export function plural(count: number, noun: string): string {
  return `${whole.format(count)} ${noun}${count === 1 ? '' : 's'}`;
}

export function times(count: number): string {
  return ['never', 'once', 'twice'][count] ?? `${whole.format(count)} times`;
}

const maxNames = 20;

/** @param total also counts names that the caller does not have */
export function formatNames(names: readonly string[], total: number = names.length): string {
  const shown = names.slice(0, maxNames);
  const rest = total - shown.length;
  return shown.join(', ') + (rest > 0 ? ` and ${whole.format(rest)} more` : '');
}
