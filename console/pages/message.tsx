import { useEffect, useState } from 'preact/hooks';
import { useRoute } from 'preact-iso';
import type { FollowedMessage, QueueDetails } from '../../src/admin/console/shapes.ts';
import { queueAddress, root, useFilters } from '../addresses.ts';
import { withQuery } from '../api.ts';
import { useLive } from '../live.ts';
import { describeLocation } from '../parts/message-lookup.tsx';
import { Empty, Failure, Loading } from '../parts/states.tsx';
import { useTitle } from '../parts/title.ts';
import { sourceOf } from '../phases.ts';
import { linkToNewest } from './queue/matching-actions.tsx';
import { MessageDetails } from './queue/message-details.tsx';
import { SupersededNotice } from './queue/superseded-notice.tsx';
import { WaitNotice } from './queue/wait-notice.tsx';

const pauseMs = 2000;
const queuePauseMs = 5000;
/** Looking for a message that is gone can take a scan. */
const endedPauseMs = 15_000;

/** Shows one job or message, and follows it through retries, dead-letter queues and the archive. */
export function MessagePage() {
  const { name = '', messageId = '' } = useRoute().params;
  const { filters, setFilters } = useFilters();
  const { movedTo } = filters;
  const [hasEnded, setHasEnded] = useState(false);
  const { data, error } = useLive<FollowedMessage>(
    withQuery(`messages/${encodeURIComponent(messageId)}/details`, { queue: name }),
    hasEnded ? endedPauseMs : pauseMs,
  );
  const stored = data?.stored ?? undefined;
  const isArchived = Boolean(stored?.message.archivedAt);
  useEffect(() => setHasEnded(data?.stored === null || isArchived), [data]);
  const holder = stored?.queueName ?? name;
  const queue = useLive<QueueDetails>(
    stored && `queues/${encodeURIComponent(holder)}`,
    hasEnded ? endedPauseMs : queuePauseMs,
  );
  const jobName = (stored && sourceOf(stored.message)) ?? holder;
  const failure = error ?? queue.error;
  // Only a move to the dead-letter queue keeps the ID. The address remembers any other, so that Back shows it too.
  const noteMove = (to: string): void => {
    if (to !== queue.data?.deadLetterQueue && location.pathname.endsWith(messageId)) {
      setFilters({ movedTo: to });
    }
  };
  useTitle(`${jobName} ${messageId.slice(0, 8)}`);
  return (
    <>
      <div class="head">
        <p class="path">
          <a href={root}>Queues</a> / <a href={queueAddress(holder)}>{holder}</a> /{' '}
          <a href={queueAddress(holder, isArchived ? 'archive' : 'messages')}>
            {isArchived ? 'Archive' : 'Messages'}
          </a>
        </p>
        <h1>{jobName}</h1>
        {history.length > 1 && (
          <button type="button" onClick={() => history.back()}>
            Back
          </button>
        )}
      </div>
      {failure && <Failure error={failure} />}
      {data?.stored === null ? (
        <Empty
          title={movedTo ? `The message was moved to ${movedTo}` : 'The message cannot be shown'}
        >
          <code>{messageId}</code>
          {movedTo ? (
            <p>
              It has a new ID there. <a href={linkToNewest(movedTo).href}>Show in {movedTo}</a>
            </p>
          ) : (
            <p>{describeLocation(data)}</p>
          )}
        </Empty>
      ) : (
        <Loading data={queue.data} error={failure} />
      )}
      {stored && queue.data && <SupersededNotice queue={queue.data} stored={stored} />}
      {stored && queue.data && <WaitNotice queue={queue.data} stored={stored} />}
      {stored && queue.data && (
        <MessageDetails
          key={messageId}
          queue={queue.data}
          message={stored.message}
          totals={stored}
          onMoved={noteMove}
        />
      )}
    </>
  );
}
