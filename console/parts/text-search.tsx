import { useEffect, useMemo, useState } from 'preact/hooks';
import { messageAddress, queueAddress } from '../addresses.ts';
import { ApiError } from '../api.ts';
import { formatCount, formatTime, plural } from '../format.ts';
import { findKept, keep } from '../live.ts';
import { phaseOf, sourceOf } from '../phases.ts';
import {
  isJsonObject,
  maxExamined,
  noProgress,
  rarestWord,
  type SearchProgress,
  searchEverywhere,
  type UnfinishedPlace,
} from '../search-everywhere.ts';
import { CutShort } from './cut-short.tsx';
import { Key, Preview, State } from './message-summary.tsx';
import { Failure } from './states.tsx';

const maxNamed = 10;

interface Search {
  query: string;
  /** Undefined until the search is started. */
  progress: SearchProgress | undefined;
  error: ApiError | undefined;
  start(): void;
  /** Searches the queues that remain. */
  resume(): void;
}

interface Run {
  query: string;
  kept?: SearchProgress | undefined;
  earlier?: SearchProgress | undefined;
}

/**
 * A search reads many messages, so it waits to be started, and ends when the text changes.
 *
 * @param isStarted whether the address names the search, as after Back. Its last results are then shown again.
 */
export function useTextSearch(text: string, isStarted = false): Search {
  const query = text.trim();
  const [run, setRun] = useState<Run>();
  const resumed = useMemo(
    (): Run | undefined => (isStarted ? { query, kept: findKept(query) } : undefined),
    [isStarted, query],
  );
  const [result, setResult] = useState<{ progress: SearchProgress; error?: ApiError }>();
  const current = query === '' ? undefined : run?.query === query ? run : resumed;
  useEffect(() => {
    if (current === undefined || current.kept) {
      return;
    }
    const stopping = new AbortController();
    const search = async (): Promise<void> => {
      let progress = current.earlier ?? noProgress;
      try {
        for await (progress of searchEverywhere(query, stopping.signal, current.earlier)) {
          stopping.signal.throwIfAborted();
          setResult({ progress });
        }
        keep(query, progress);
      } catch (error) {
        if (error instanceof ApiError) {
          setResult({ progress, error });
        } else if (!stopping.signal.aborted) {
          throw error;
        }
      }
    };
    void search();
    return () => {
      stopping.abort();
      setResult(undefined);
    };
  }, [current]);
  const progress = current && (current.kept ?? result?.progress ?? current.earlier ?? noProgress);
  return {
    query,
    progress,
    error: current && result?.error,
    start: () => setRun({ query }),
    resume: () => setRun({ query, earlier: progress && { ...progress, isDone: false } }),
  };
}

/** Offers to search all queues and archives for a text, and shows what that finds. */
export function TextSearch({
  search,
  onOpen,
}: {
  search: Search;
  onOpen?(event: MouseEvent): void;
}) {
  const { query, progress, error, start, resume } = search;
  if (progress === undefined) {
    return query === '' ? null : (
      <div class="lookup">
        <button type="button" onClick={start}>
          Search all messages for this text
        </button>
      </div>
    );
  }
  const { matches, examined, unfinished, skipped, remaining, isDone } = progress;
  const { unfinishedByKey, keyProblem, jsonProblem } = progress;
  const text = rarestWord(query);
  const status = isDone ? 'Searched' : error ? 'Stopped after' : 'Searching:';
  const sentLast = matches.toSorted((a, b) => b.message.sentAt.localeCompare(a.message.sentAt));
  return (
    <section class="matches" aria-label="Matching messages">
      {error && <Failure error={error} />}
      <p aria-live="polite" aria-busy={!isDone && !error}>
        {status} {plural(examined, 'message')}, found {formatCount(matches.length)}.
      </p>
      <Places label="There may be more in:" places={unfinished} onOpen={onOpen} />
      <Places label="If it is a key, search further in:" places={unfinishedByKey} onOpen={onOpen} />
      {keyProblem && <p>Only unfinished jobs were searched by key. {keyProblem}</p>}
      {jsonProblem && <p>The object was searched for as text instead. {jsonProblem}</p>}
      {skipped.length > 0 && <p>Not searched: {nameQueues(skipped)}.</p>}
      {remaining.length > 0 && (isDone || error) && (
        <p class="row">
          <span>Not searched yet: {nameQueues(remaining)}.</span>
          <button type="button" onClick={resume}>
            Continue search
          </button>
        </p>
      )}
      <ul>
        {sentLast.map(({ name, tab, message }) => (
          <li key={`${name} ${tab} ${message.id}`}>
            <a href={messageAddress(name, message.messageId)} onClick={onOpen} data-row>
              <State message={message} phase={phaseOf(message, name)} />
              <b>{sourceOf(message) ?? name}</b>{' '}
              <span class="muted">{formatTime(message.sentAt)}</span>
              <Key text={message.messageKey} />
              <code>
                <Preview body={message.body} />
              </code>
            </a>
          </li>
        ))}
      </ul>
      <CutShort list={progress.keyed} of="unfinished jobs with this key" />
      <p class="hint">
        This reads about the newest {formatCount(maxExamined)} messages in each queue and archive.{' '}
        {isJsonObject(query) && !jsonProblem
          ? 'A body must contain the object, or the message must have each of its members'
          : `Every word must occur${/\p{L}/u.test(text) ? `, and “${text}” in exactly this case` : ''}`}
        , unless the whole text is a job's key. A finished message is kept only if its queue has an
        archive.
      </p>
    </section>
  );
}

function nameQueues(names: readonly string[]): string {
  const others = names.length - maxNamed;
  const rest = others > 0 ? ` and ${plural(others, 'other queue')}` : '';
  return names.slice(0, maxNamed).join(', ') + rest;
}

interface PlacesProps {
  label: string;
  places: readonly UnfinishedPlace[];
  onOpen: ((event: MouseEvent) => void) | undefined;
}

/** Links to the lists in which a search can be continued. */
function Places({ label, places, onOpen }: PlacesProps) {
  return places.length === 0 ? null : (
    <p class="row">
      {label}
      {places.map(({ name, tab, filter }) => (
        <a
          key={`${name} ${tab}`}
          href={queueAddress(name, tab, { ...filter, newest: 'yes' })}
          onClick={onOpen}
        >
          {tab === 'archive' ? `the archive of ${name}` : name}
        </a>
      ))}
    </p>
  );
}
