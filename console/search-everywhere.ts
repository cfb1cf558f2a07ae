import type { Message, Messages, QueueList } from '../src/admin/console/shapes.ts';
import { ApiError, call, withQuery } from './api.ts';
import { sourceOf } from './phases.ts';

export const maxQueues = 100;
/** One step of a search reads no more than this, and none starts beyond it. */
export const maxExamined = 20_000;
const maxCandidates = 500;
const maxMatchesPerPlace = 10;

/** A queue, or its archive. */
export interface Place {
  name: string;
  tab: 'messages' | 'archive';
}

export interface SearchProgress {
  matches: (Place & { message: Message })[];
  examined: number;
  /** These have older messages, or more matches. */
  unfinished: Place[];
  /** Queues beyond the limit, and those that refused the search. */
  skipped: string[];
  /** Also counts the queues that the list does not name. */
  skippedCount: number;
  isDone: boolean;
}

export const noProgress: SearchProgress = {
  matches: [],
  examined: 0,
  unfinished: [],
  skipped: [],
  skippedCount: 0,
  isDone: false,
};

function wordsOf(query: string): string[] {
  return query
    .trim()
    .split(/\s+/)
    .map((word) => word.replace(/^#(?=\d)/, ''));
}

/** The database looks for one text, so this picks the word that is probably the rarest. */
export function rarestWord(query: string): string {
  const longestFirst = wordsOf(query).sort((a, b) => b.length - a.length);
  return longestFirst.find((word) => /\d/.test(word)) ?? longestFirst[0] ?? '';
}

/** UUIDs and other generated IDs, which contain short numbers by chance. */
const generatedId = /[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}|\b(?=\d*[a-z])[a-z\d]{16,}/g;

/** Every word must occur. A number must be whole, so that 123 does not find 1230. */
function hasWords(message: Message, queueName: string, query: string): boolean {
  const { body, lastError, messageGroupId, messageKey } = message;
  const parts = [sourceOf(message) ?? queueName, body, lastError, messageGroupId, messageKey];
  const text = parts.join(' ').toLowerCase();
  return wordsOf(query.toLowerCase()).every((word) =>
    /^\d+$/.test(word)
      ? new RegExp(`(?<!\\d)${word}(?!\\d)`).test(text.replace(generatedId, ' '))
      : text.includes(word),
  );
}

/** Returns undefined if the queue has no archive. */
async function readStep(
  { name, tab }: Place,
  text: string,
  cursor: string,
  signal: AbortSignal,
): Promise<Messages | undefined> {
  const state = tab === 'archive' ? 'archived' : undefined;
  const step = { text, state, newest: true, limit: maxCandidates, cursor };
  try {
    return await call(
      'GET',
      withQuery(`queues/${encodeURIComponent(name)}/messages`, step),
      undefined,
      signal,
    );
  } catch (error) {
    // The queue itself is searched first, and has accepted the text.
    if (tab === 'archive' && error instanceof ApiError && error.code === 'InvalidParameterValue') {
      return undefined;
    }
    throw error;
  }
}

/** Adds the matches in one place. A step ends early if many messages contain the text, as with a short number. */
async function searchPlace(
  place: Place,
  query: string,
  progress: SearchProgress,
  signal: AbortSignal,
): Promise<void> {
  const found: Message[] = [];
  const untilExamined = progress.examined + maxExamined;
  let cursor: string | null = 'start';
  while (cursor && progress.examined < untilExamined && found.length <= maxMatchesPerPlace) {
    const step = await readStep(place, rarestWord(query), cursor, signal);
    found.push(...(step?.messages.filter((one) => hasWords(one, place.name, query)) ?? []));
    progress.examined += step?.examined ?? 0;
    cursor = step?.cursor ?? null;
  }
  progress.matches.push(
    ...found.slice(0, maxMatchesPerPlace).map((message) => ({ ...place, message })),
  );
  if (cursor || found.length > maxMatchesPerPlace) {
    progress.unfinished.push(place);
  }
}

/**
 * Searches the newest messages of each queue and archive, one request at a time, and yields after each queue.
 *
 * @throws {ApiError} if the queues cannot be listed, the text is invalid or the server does not respond
 */
export async function* searchEverywhere(
  query: string,
  signal: AbortSignal,
): AsyncGenerator<SearchProgress> {
  const { queues, totals } = await call<QueueList>('GET', 'queues', undefined, signal);
  const names = queues.map(({ name }) => name);
  const progress = structuredClone(noProgress);
  for (const name of names.slice(0, maxQueues)) {
    try {
      await searchPlace({ name, tab: 'messages' }, query, progress, signal);
      await searchPlace({ name, tab: 'archive' }, query, progress, signal);
    } catch (error) {
      if (
        !(error instanceof ApiError) ||
        ['NoAnswer', 'InvalidParameterValue'].includes(error.code)
      ) {
        throw error;
      }
      progress.skipped.push(name);
      progress.skippedCount += 1;
    }
    yield { ...progress };
  }
  yield {
    ...progress,
    skipped: [...progress.skipped, ...names.slice(maxQueues)],
    skippedCount: progress.skippedCount + Math.max(totals.queues - maxQueues, 0),
    isDone: true,
  };
}
