import { useId } from 'preact/hooks';
import { call } from '../api.ts';
import { type Live, useRepeated } from '../live.ts';

const pauseMs = 2000;

/** Like `useLive`, but never begins with an earlier answer, since the user is about to act on this one. */
export function useUncached<Answer>(path: string | undefined): Live<Answer> {
  const id = useId();
  const load = (signal: AbortSignal) => call<Answer>('GET', path ?? '', undefined, signal);
  return useRepeated(path && `${id} ${path}`, load, pauseMs);
}
