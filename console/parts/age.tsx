import { useEffect, useState } from 'preact/hooks';
import { formatDuration } from '../format.ts';

interface Reading {
  readAtMs: number;
  oldAtMs: number;
}

/** The answers that are on the page now. */
const readings = new Set<Reading>();

/** An answer that is shown while its successor loads gets this long, so that the notice does not flash. */
const loadingMs = 2000;

/**
 * Makes the page give the age of an answer once it is no longer current.
 *
 * @param readAtMs undefined while there is no answer
 * @param currentForMs zero if it is known to be out of date
 */
export function useAge(readAtMs: number | undefined, currentForMs: number): void {
  useEffect(() => {
    if (readAtMs === undefined) {
      return;
    }
    const graceMs = Math.min(currentForMs, loadingMs);
    const reading = { readAtMs, oldAtMs: Math.max(readAtMs + currentForMs, Date.now() + graceMs) };
    readings.add(reading);
    return () => readings.delete(reading);
  }, [readAtMs, currentForMs]);
}

function findOldestSeconds(): number | undefined {
  const nowMs = Date.now();
  const old = [...readings].filter(({ oldAtMs }) => oldAtMs <= nowMs);
  return old.length === 0 || document.hidden
    ? undefined
    : Math.round((nowMs - Math.min(...old.map(({ readAtMs }) => readAtMs))) / 1000);
}

/** Stays in view for as long as any part of the page is out of date. */
export function AgeNotice() {
  const [seconds, setSeconds] = useState<number>();
  useEffect(() => {
    const timer = setInterval(() => setSeconds(findOldestSeconds()), 500);
    return () => clearInterval(timer);
  }, []);
  return seconds === undefined ? null : (
    <p class="notice warning age">
      This page may be out of date. It was last updated {formatDuration(seconds)} ago.
    </p>
  );
}
