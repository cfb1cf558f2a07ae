import { sortQueues } from '../src/admin/console/queues/queue-selection.ts';
import type {
  KeyedMessages,
  Message,
  Messages,
  QueueList,
  QueueSummary,
} from '../src/admin/console/shapes.ts';
import { ApiError, call, withQuery } from './api.ts';
import type { CutList } from './parts/cut-short.tsx';
import { sourceOf } from './phases.ts';

/** A search stops after this many queues, until it is continued. */
const firstQueues = 100;
/** One step of a search reads no more than this, and none starts beyond it. */
export const maxExamined = 20_000;
const maxCandidates = 500;
const maxMatchesPerPlace = 10;
const maxKeyLength = 256;

/** A queue, or its archive. */
export interface Place {
  name: string;
  tab: 'messages' | 'archive';
}

/** A place with older messages or more matches, and the filter with which its list finds them. */
export interface UnfinishedPlace extends Place {
  filter: Record<string, string>;
}

export interface SearchProgress {
  matches: (Place & { message: Message })[];
  examined: number;
  unfinished: UnfinishedPlace[];
  /** The same, for the whole text as a key. */
  unfinishedByKey: UnfinishedPlace[];
  /** The queues that refused the search. */
  skipped: string[];
  /** The queues that the search has not reached yet. */
  remaining: string[];
  /** The unfinished jobs that have the text as their key. */
  keyed: CutList<unknown>;
  /** Why failed and finished jobs could not be searched by key. */
  keyProblem?: string;
  /** Why a JSON object could be searched for only as text. */
  jsonProblem?: string;
  isDone: boolean;
}

export const noProgress: SearchProgress = {
  matches: [],
  examined: 0,
  unfinished: [],
  unfinishedByKey: [],
  skipped: [],
  remaining: [],
  keyed: { rows: [], hasMore: false },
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

export function isJsonObject(query: string): boolean {
  try {
    return query.trimStart().startsWith('{') && Boolean(JSON.parse(query));
  } catch {
    return false;
  }
}

/** UUIDs and other generated IDs, which contain short numbers by chance. */
const generatedId = /[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}|\b(?=\d*[a-z])[a-z\d]{16,}/g;

/** As in the database, text is found whichever way JSON spells it. */
function withoutEscapes(text: string): string {
  return text.replace(/\\(u[\da-fA-F]{4}|["\\/bfnrt])/g, (escaped) => JSON.parse(`"${escaped}"`));
}

/** Returns all that a search reads of a message, in lowercase. */
function textOf(message: Message, queueName: string): string {
  const { body, lastError, messageGroupId, messageKey } = message;
  // An envelope escapes its message once more.
  const spellings = [body, withoutEscapes(body), withoutEscapes(withoutEscapes(body))];
  const parts = [
    sourceOf(message) ?? queueName,
    ...spellings,
    lastError,
    messageGroupId,
    messageKey,
  ];
  return parts.join(' ').toLowerCase();
}

/** Every word must occur. A number must be whole, so that 123 does not find 1230. */
function hasWords(text: string, query: string): boolean {
  return wordsOf(query.toLowerCase()).every((word) =>
    /^\d+$/.test(word)
      ? new RegExp(`(?<!\\d)${word}(?!\\d)`).test(text.replace(generatedId, ' '))
      : text.includes(word),
  );
}

/** The text up to the next comma or closing bracket that is outside a string. */
const jsonMember = /("(\\.|[^"\\])*"|[^",\]}])+/g;

/** Every member of a JSON object must occur whole, at any depth, so that {"id": 42} does not find {"id":142}. */
function hasMembers(text: string, query: string): boolean {
  const [found, wanted] = [text.replace(/\s/g, ''), query.toLowerCase().replace(/\s/g, '')];
  return (wanted.slice(1).match(jsonMember) ?? ['']).every((member) =>
    [...'{[,'].some((start) => [...',]}'].some((end) => found.includes(start + member + end))),
  );
}

const mayBeKey = (query: string): boolean => [...query].length <= maxKeyLength;

/** A message can match by both its key and its text. */
function addMatches(progress: SearchProgress, place: Place, messages: readonly Message[]): void {
  for (const message of messages) {
    if (!progress.matches.some((known) => known.message.messageId === message.messageId)) {
      progress.matches.push({ ...place, message });
    }
  }
}

/** Returns undefined if the queue has no archive. */
async function readStep(
  { name, tab }: Place,
  conditions: Record<string, string | number>,
  signal: AbortSignal,
): Promise<Messages | undefined> {
  const state = tab === 'archive' ? 'archived' : undefined;
  const step = { state, newest: true, limit: maxCandidates, cursor: 'start', ...conditions };
  try {
    return await call(
      'GET',
      withQuery(`queues/${encodeURIComponent(name)}/messages`, step),
      undefined,
      signal,
    );
  } catch (error) {
    if (error instanceof ApiError && error.message.endsWith(' has no archive.')) {
      return undefined;
    }
    throw error;
  }
}

/** Adds the unfinished jobs with a key, which an index finds in any queue and behind any backlog. */
async function lookUpKey(
  key: string,
  progress: SearchProgress,
  signal: AbortSignal,
): Promise<void> {
  const found = await call<KeyedMessages>('GET', withQuery('keys', { key }), undefined, signal);
  progress.keyed = { rows: found.messages, hasMore: found.hasMore };
  for (const { queueName: name, id } of found.messages) {
    const place: Place = { name, tab: 'messages' };
    addMatches(progress, place, (await readStep(place, { id }, signal))?.messages ?? []);
  }
}

/** Adds the newest messages with a key in one place, and returns whether it may have more. */
async function searchKey(
  place: Place,
  key: string,
  progress: SearchProgress,
  signal: AbortSignal,
): Promise<boolean> {
  try {
    const step = await readStep(place, { key, limit: maxMatchesPerPlace }, signal);
    addMatches(progress, place, step?.messages ?? []);
    return Boolean(step?.cursor);
  } catch (error) {
    if (error instanceof ApiError && error.code === 'UnsupportedOperation') {
      progress.keyProblem = error.message;
      return false;
    }
    throw error;
  }
}

/**
 * Adds the matches of a filter in one place, and returns how many messages it has read. A step ends early if many
 * messages pass the filter, as with a short number.
 */
async function searchFilter(
  place: UnfinishedPlace,
  progress: SearchProgress,
  signal: AbortSignal,
  isMatch: (message: Message) => boolean = () => true,
): Promise<number> {
  const { name, tab, filter } = place;
  const found: Message[] = [];
  let examined = 0;
  let cursor: string | null = 'start';
  while (cursor && examined < maxExamined && found.length <= maxMatchesPerPlace) {
    const step = await readStep(place, { ...filter, cursor }, signal);
    found.push(...(step?.messages.filter(isMatch) ?? []));
    examined += step?.examined ?? 0;
    cursor = step?.cursor ?? null;
  }
  addMatches(progress, { name, tab }, found.slice(0, maxMatchesPerPlace));
  const isListed = progress.unfinished.some((one) => one.name === name && one.tab === tab);
  if ((cursor || found.length > maxMatchesPerPlace) && !isListed) {
    progress.unfinished.push(place);
  }
  return examined;
}

/** Searches one place for the query, and returns how many messages it has read. */
async function searchContents(
  place: Place,
  query: string,
  progress: SearchProgress,
  signal: AbortSignal,
): Promise<number> {
  const searchText = (words: string, isMatch: typeof hasWords) =>
    searchFilter({ ...place, filter: { text: rarestWord(words) } }, progress, signal, (message) =>
      isMatch(textOf(message, place.name), query),
    );
  if (isJsonObject(query)) {
    try {
      const examined = await searchFilter({ ...place, filter: { json: query } }, progress, signal);
      // That filter misses an object that is nested in a body, or quoted in an error.
      const words =
        withoutEscapes(query)
          .replace(/[{}[\]:,"]/g, ' ')
          .trim() || query;
      return examined === 0 ? 0 : Math.max(examined, await searchText(words, hasMembers));
    } catch (error) {
      if (!(error instanceof ApiError && error.code === 'InvalidParameterValue')) {
        throw error;
      }
      progress.jsonProblem = error.message;
    }
  }
  return await searchText(query, hasWords);
}

async function searchQueue(
  name: string,
  query: string,
  progress: SearchProgress,
  signal: AbortSignal,
): Promise<void> {
  for (const tab of ['messages', 'archive'] as const) {
    const place = { name, tab };
    const examined = await searchContents(place, query, progress, signal);
    progress.examined += examined;
    if (examined > 0 && mayBeKey(query) && !progress.keyProblem) {
      if (await searchKey(place, query, progress, signal)) {
        progress.unfinishedByKey.push({ ...place, filter: { key: query } });
      }
    }
  }
}

/** Returns the names of all queues, the fullest first. */
async function listQueueNames(signal: AbortSignal): Promise<string[]> {
  const queues: QueueSummary[] = [];
  let page: QueueList;
  do {
    // In any other order, a queue could change pages between two requests.
    const path = withQuery('queues', { sort: 'name', offset: queues.length });
    page = await call<QueueList>('GET', path, undefined, signal);
    queues.push(...page.queues);
  } while (page.hasMore);
  return sortQueues(queues, 'messages', false).map(({ name }) => name);
}

/** Each queue adds to a copy, so that a search can continue from the last one that it has finished. */
function copyOf(progress: SearchProgress): SearchProgress {
  const { matches, unfinished, unfinishedByKey } = progress;
  return {
    ...progress,
    matches: [...matches],
    unfinished: [...unfinished],
    unfinishedByKey: [...unfinishedByKey],
  };
}

/**
 * Searches the newest messages of each queue and archive, one request at a time, and yields after each queue.
 *
 * @param earlier where a search has stopped. It then continues through all the remaining queues.
 * @throws {ApiError} if the queues cannot be listed, the text is invalid or the server does not respond
 */
export async function* searchEverywhere(
  query: string,
  signal: AbortSignal,
  earlier?: SearchProgress,
): AsyncGenerator<SearchProgress> {
  let progress = earlier ?? { ...copyOf(noProgress), remaining: await listQueueNames(signal) };
  if (earlier === undefined && mayBeKey(query)) {
    await lookUpKey(query, progress, signal);
  }
  yield progress;
  for (const name of progress.remaining.slice(0, earlier ? undefined : firstQueues)) {
    progress = { ...copyOf(progress), remaining: progress.remaining.slice(1) };
    try {
      await searchQueue(name, query, progress, signal);
    } catch (error) {
      if (
        !(error instanceof ApiError) ||
        ['NoAnswer', 'InvalidParameterValue'].includes(error.code)
      ) {
        throw error;
      }
      progress.skipped = [...progress.skipped, name];
    }
    yield progress;
  }
  yield { ...progress, isDone: true };
}
