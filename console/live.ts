import { useCallback, useEffect, useState } from 'preact/hooks';
import { ApiError, call, changed, isOutage, retryPauseMs } from './api.ts';
import { useAge } from './parts/age.tsx';
import { missingFrom, useGaps } from './parts/partial.tsx';

/** The latest answers, so that a page that was open before shows its figures at once. */
const latest = new Map<string, unknown>();
const latestLimit = 50;
const keptPrefix = 'kept ';

function remember(key: string, answer: unknown): void {
  latest.delete(key);
  latest.set(key, answer);
  const [oldest] = latest.keys();
  if (latest.size > latestLimit && oldest !== undefined) {
    latest.delete(oldest);
  }
}

/** Keeps the result of something that is not repeated, for a page to which the user may come back. */
export function keep(key: string, answer: unknown): void {
  remember(keptPrefix + key, answer);
}

export function findKept<Answer>(key: string): Answer | undefined {
  return latest.get(keptPrefix + key) as Answer | undefined;
}

// After a change, such a result would show states that are no longer true.
addEventListener(changed, () => {
  for (const key of latest.keys()) {
    if (key.startsWith(keptPrefix)) {
      latest.delete(key);
    }
  }
});

/** For whoever signs in next, who may not see what others have seen. */
export function forgetAnswers(): void {
  latest.clear();
}

export interface Live<Answer> {
  /** Undefined until the first answer. While later calls fail, it stays and the page gives its age. A refusal ends it. */
  data: Answer | undefined;
  error: ApiError | undefined;
  refresh(): void;
}

/** A call that takes long is repeated less often: at most a tenth of the time goes into it. */
const pausePerDuration = 9;

/** An answer counts as current until its successor is this late. */
const lateMs = 5000;

interface Reading<Answer> {
  data: Answer;
  readAtMs: number;
}

interface State<Answer> {
  key: string | undefined;
  reading: Reading<Answer> | undefined;
  error: ApiError | undefined;
}

/**
 * Gets from the API again and again while the page can be seen. Without a pause it does so once, and on `refresh`.
 * @param path undefined to get nothing
 */
export function useLive<Answer>(path: string | undefined, pauseMs?: number): Live<Answer> {
  return useRepeated(path, (signal) => call('GET', path ?? '', undefined, signal), pauseMs);
}

/** The same for an action of SQS that only reads. */
export function useLiveAction<Output>(
  action: string | undefined,
  input: Record<string, unknown>,
  pauseMs: number,
): Live<Output> {
  const path = `actions/${action}`;
  const load = (signal: AbortSignal) => call<Output>('POST', path, input, signal);
  return useRepeated(action && path + JSON.stringify(input), load, pauseMs);
}

/** @param key names what is loaded; another key begins anew */
export function useRepeated<Answer>(
  key: string | undefined,
  load: (signal: AbortSignal) => Promise<Answer>,
  pauseMs: number | undefined,
): Live<Answer> {
  const [state, setState] = useState<State<Answer>>({
    key: undefined,
    reading: undefined,
    error: undefined,
  });
  const [round, setRound] = useState(0);

  useEffect(() => {
    if (key === undefined) {
      return;
    }
    const stopping = new AbortController();
    const { signal } = stopping;
    // An answer that is on its way may be older than the change, and the next round begins only after a frame.
    addEventListener(changed, () => stopping.abort(), { signal });
    let timer: ReturnType<typeof setTimeout> | undefined;
    let isFirst = true;
    let isDown = false;
    let isPartial = false;
    let earlierDurationMs = 0;
    const repeat = async () => {
      const begin = performance.now();
      // A page that is opened in the background is there when somebody comes to it.
      if (isFirst || !document.hidden) {
        isFirst = false;
        await loadOnce();
      }
      // An outage also makes a call slow, so only two slow answers in a row show that it is costly.
      const durationMs = isDown ? 0 : performance.now() - begin;
      const restMs = Math.min(durationMs, earlierDurationMs) * pausePerDuration;
      earlierDurationMs = durationMs;
      const nextMs =
        isDown || isPartial ? Math.min(pauseMs ?? retryPauseMs, retryPauseMs) : pauseMs;
      if (nextMs !== undefined && !signal.aborted) {
        timer = setTimeout(repeat, Math.max(nextMs, restMs));
      }
    };
    const loadOnce = async () => {
      isDown = false;
      try {
        const reading = { data: await load(signal), readAtMs: Date.now() };
        isPartial = missingFrom(reading.data).length > 0;
        if (pauseMs !== undefined) {
          remember(key, reading);
        }
        setState({ key, reading, error: undefined });
      } catch (error) {
        if (error instanceof ApiError) {
          isDown = isOutage(error);
          // Somebody else has signed in, a policy has changed, or the thing has been deleted.
          const isRefused =
            [401, 403, 404].includes(error.status) || error.code === 'QueueDoesNotExist';
          if (isRefused) {
            latest.delete(key);
          }
          setState((before) => ({
            key,
            reading: before.key === key && !isRefused ? before.reading : undefined,
            error,
          }));
        } else if (!signal.aborted) {
          throw error;
        }
      }
    };
    void repeat();
    return () => {
      stopping.abort();
      clearTimeout(timer);
    };
  }, [key, pauseMs, round]);

  const refresh = useCallback(() => setRound((before) => before + 1), []);
  useEffect(() => {
    addEventListener(changed, refresh);
    return () => removeEventListener(changed, refresh);
  }, [refresh]);
  useEffect(() => {
    const catchUp = () => pauseMs !== undefined && !document.hidden && refresh();
    document.addEventListener('visibilitychange', catchUp);
    return () => document.removeEventListener('visibilitychange', catchUp);
  }, [pauseMs, refresh]);

  const own = state.key === key ? state : undefined;
  const reading = own?.reading ?? (latest.get(key ?? '') as Reading<Answer> | undefined);
  useAge(reading?.readAtMs, own?.error ? 0 : (pauseMs ?? Number.POSITIVE_INFINITY) + lateMs);
  useGaps(reading?.data);
  return { data: reading?.data, error: own?.error, refresh };
}
