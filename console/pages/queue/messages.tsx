import { useEffect, useState } from 'preact/hooks';
import type { ArchiveStatus, Message, Messages } from '../../../src/admin/console/shapes.ts';
import { isMessageId, queueAddress, useFilters } from '../../addresses.ts';
import { apiPath, withQuery } from '../../api.ts';
import { CutShort } from '../../parts/cut-short.tsx';
import { SearchProgress } from '../../parts/search.tsx';
import { useRowKeys, useShortcut } from '../../parts/shortcuts.tsx';
import { Empty, Failure, Loading } from '../../parts/states.tsx';
import { filterOf, useSteps } from '../../search.ts';
import { isJsonObject } from '../../search-everywhere.ts';
import { useCan } from '../../session.ts';
import { MatchingActions, ReplayButton } from './matching-actions.tsx';
import { SelectionBar } from './message-actions.tsx';
import { MessageFilters } from './message-filters.tsx';
import { MessageList } from './message-list.tsx';
import { OpenMessage, OpenOldest, OpenRow } from './open-message.tsx';
import { OtherSearches } from './other-searches.tsx';
import { ReceiveMessages } from './receive-messages.tsx';
import type { TabProps } from './tab.ts';

const firstLimit = 50;
const highestLimit = 1000;
const maxBodiesLength = 16_000_000;

/** Stored messages. They are read once and not again and again, so that nothing moves while somebody reads. */
export function MessagesTab({ queue, archive }: TabProps & { archive?: ArchiveStatus }) {
  useRowKeys();
  const { filters, setFilters } = useFilters();
  const can = useCan(queue);
  const { id, message: openId, limit = String(firstLimit) } = filters;
  const conditions = filterOf(filters);
  const { text, json } = conditions;
  const scope = archive && 'archived';
  const filter = { ...conditions, state: conditions['state'] ?? scope };
  // In the archive, recent messages matter most.
  const isNewestFirst = filters.newest ? filters.newest !== 'no' : archive !== undefined;
  // Only the index on visibility finds the messages of one state without reading the whole queue.
  const byAge = filter.state === undefined;
  // Downloads and bulk actions would also take the retrying messages, which SQS counts as in flight.
  const running = filter.state === 'in_flight';
  // Neither of them takes a key, so they would act on more than the list shows.
  const hasKey = conditions['key'] !== undefined;
  const messagesPath = `queues/${encodeURIComponent(queue.name)}/messages`;
  const search = useSteps<Messages>(
    withQuery(messagesPath, { ...filter, newest: isNewestFirst, byAge, running, limit }),
    (steps) => {
      const bodies = steps.flatMap((step) => step.messages.map(({ body }) => body.length));
      return bodies.length >= Number(limit) || bodies.reduce((a, b) => a + b, 0) >= maxBodiesLength;
    },
  );
  const { steps, status, error, refresh } = search;
  const [chosen, setSelected] = useState<ReadonlySet<string>>(new Set());
  const [isReceiving, setIsReceiving] = useState(false);
  useShortcut('refresh', refresh);

  const messages = steps.flatMap((step) => step.messages);
  const known = new Set(messages.map((message) => message.id));
  const selected = new Set([...chosen].filter((one) => known.has(one)));
  // A choice lasts while the list is read again, as for a higher limit, but not once its message is gone from it.
  useEffect(() => {
    if (status !== 'running') {
      setSelected((before) => new Set([...before].filter((one) => known.has(one))));
    }
  }, [steps, status]);

  const isFirstWanted = filters['open'] === 'first' || (id && messages.length === 1);
  const firstId = isFirstWanted ? messages[0]?.messageId : undefined;
  // A message ID also finds a message that has left this queue.
  const wantedId = id && isMessageId(id) ? id.toLowerCase() : firstId;
  const isFiltered = Object.values(conditions).some(Boolean);
  const inAnyState = { ...conditions, state: undefined };
  const hasMore = status !== 'running' && steps.at(-1)?.hasMore === true;
  const isSearch = archive ? isFiltered : Object.values(inAnyState).some(Boolean);
  return (
    <>
      <MessageFilters
        isArchive={archive !== undefined}
        isDeadLetterQueue={queue.isDeadLetterQueue}
        isNewestFirst={isNewestFirst}
        isByAge={byAge || isSearch || archive !== undefined}
      >
        <button type="button" onClick={refresh}>
          Refresh
        </button>
        {archive ? (
          can('SendMessage') &&
          isFiltered &&
          !hasKey && <ReplayButton queue={queue} filter={filter} label="Replay all matches" />
        ) : (
          <>
            {/* SQS cannot reach a queue like failed-jobs@shop. */}
            {can('ReceiveMessage') && !queue.name.includes('@') && (
              <button type="button" onClick={() => setIsReceiving(true)}>
                Receive
              </button>
            )}
            {!running && !hasKey && (
              <a
                class="button"
                download
                href={withQuery(`${apiPath}${messagesPath}.ndjson`, { ...filter, errors: true })}
              >
                {isFiltered ? 'Download all matches' : 'Download all'}
              </a>
            )}
            {isFiltered && !running && !hasKey && <MatchingActions queue={queue} filter={filter} />}
          </>
        )}
      </MessageFilters>
      {filters['open'] === 'oldest' && <OpenOldest queue={queue} />}
      {openId && <OpenRow queue={queue} id={openId} scope={scope} />}
      {!openId && wantedId && <OpenMessage queue={queue} messageId={wantedId} />}
      {error && <Failure error={error} />}
      {status === 'running' && !isSearch && <Loading data={steps[0]} />}
      {isSearch && (
        <SearchProgress
          search={search}
          total={archive?.messageCount ?? queue.visible + queue.inFlight + queue.delayed}
          found={messages.length}
        />
      )}
      {text && json === undefined && isJsonObject(text) && (
        <p class="notice">
          A search for text finds this object only as it is typed.{' '}
          <a
            href={queueAddress(queue.name, archive ? 'archive' : 'messages', {
              ...filters,
              text: undefined,
              json: text,
            })}
          >
            Search by JSON
          </a>{' '}
          to find every body that contains it.
        </p>
      )}
      {status === 'done' && messages.length === 0 && (
        <Empty
          title={
            isFiltered
              ? 'No message matches'
              : `The ${archive ? 'archive' : 'queue'} has no messages`
          }
        >
          {isSearch && (
            <OtherSearches
              queue={queue}
              conditions={conditions}
              isArchive={archive !== undefined}
            />
          )}
          {!isFiltered && !archive && (
            <p>
              If a consumer has finished the one that you are looking for, try{' '}
              <a href={queueAddress(queue.name, 'archive')}>the archive</a>.
            </p>
          )}
          {isFiltered && (
            <button type="button" onClick={() => setFilters(filterOf({}))}>
              Show all messages
            </button>
          )}
        </Empty>
      )}
      {messages.length > 0 && (
        <div>
          <MessageList
            messages={messages}
            queue={queue}
            selected={selected}
            onSelect={can('DeleteMessage') && !archive ? setSelected : undefined}
          />
          <CutShort list={{ rows: messages, hasMore: hasMore && !isSearch }} of="messages">
            Search, or reverse the order, to see others.
          </CutShort>
          {hasMore && messages.length >= Number(limit) && Number(limit) < highestLimit && (
            <button type="button" onClick={() => setFilters({ limit: String(highestLimit) })}>
              Show up to {highestLimit}
            </button>
          )}
        </div>
      )}
      {selected.size > 0 && (
        <SelectionBar
          queue={queue}
          messages={messages.filter((message: Message) => selected.has(message.id))}
          onClear={() => setSelected(new Set())}
        />
      )}
      {isReceiving && <ReceiveMessages queue={queue} onClose={() => setIsReceiving(false)} />}
    </>
  );
}
