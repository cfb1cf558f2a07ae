import type { QueueDetails } from '../../../src/admin/console/shapes.ts';
import { queueAddress } from '../../addresses.ts';
import { CutShort, cut } from '../../parts/cut-short.tsx';
import { isJsonObject, rarestWord } from '../../search-everywhere.ts';
import { failurePlaces } from './failure-places.ts';

const maxSources = 10;

interface OtherSearchesProps {
  queue: QueueDetails;
  conditions: Record<string, string | undefined>;
  isArchive: boolean;
}

/** Says where else to look after a search without a match. */
export function OtherSearches({ queue, conditions, isArchive }: OtherSearchesProps) {
  const { text, key, source } = conditions;
  const inAnyState = { ...conditions, state: undefined };
  const here = (changes: object): string =>
    queueAddress(queue.name, isArchive ? 'archive' : 'messages', { ...conditions, ...changes });
  const links: [label: string, href: string][] = [];
  // The finder takes each word by itself, so it can find what this search does not.
  const word = rarestWord(text ?? '');
  if (text && word !== text && !isJsonObject(text)) {
    links.push([`Search for “${word}”`, here({ text: word })]);
  }
  if (text && key === undefined) {
    links.push(['Search for this key', here({ text: undefined, key: text })]);
  }
  // A dead-letter queue without an archive leaves what it discards to those of its sources.
  const sources = cut(source ? [source] : queue.sourceQueues, maxSources);
  if (!isArchive) {
    const places = failurePlaces(queue);
    for (const { name, filter } of places) {
      links.push([
        `Search failed messages${places.length > 1 ? ` in ${name}` : ''}`,
        queueAddress(name, 'messages', { ...inAnyState, ...filter }),
      ]);
    }
    for (const name of sources.rows) {
      const href = queueAddress(name, 'archive', { ...inAnyState, source: undefined });
      links.push([`Search the archive of ${name}`, href]);
    }
    links.push([
      sources.rows.length > 0 ? 'Search this queue’s own archive' : 'Search the archive',
      queueAddress(queue.name, 'archive', inAnyState),
    ]);
  }
  return (
    <>
      {text && <p>The text must occur exactly as it is typed, and case matters.</p>}
      <p>
        {links.map(([label, href], index) => [
          index > 0 && ' · ',
          <a key={href} href={href}>
            {label}
          </a>,
        ])}
      </p>
      {!isArchive && <CutShort list={sources} of="archives of source queues" />}
    </>
  );
}
