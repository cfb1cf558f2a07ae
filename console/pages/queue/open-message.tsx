import { useEffect } from 'preact/hooks';
import { useLocation } from 'preact-iso';
import type { Messages, OldestMessage } from '../../../src/admin/console/shapes.ts';
import { messageAddress, useFilters } from '../../addresses.ts';
import { withQuery } from '../../api.ts';
import { useLive } from '../../live.ts';
import { Failure } from '../../parts/states.tsx';
import type { TabProps } from './tab.ts';

/** Leaves an address that stands for one message for that message's page. Back never returns to such an address. */
export function OpenMessage({ queue, messageId }: TabProps & { messageId: string }) {
  const { route } = useLocation();
  const { filters, setFilters } = useFilters();
  useEffect(() => {
    const isSearch = filters['id'] !== undefined;
    if (isSearch) {
      setFilters({ id: undefined, message: undefined });
    }
    route(messageAddress(queue.name, messageId), !isSearch);
  }, [messageId]);
  return null;
}

/** Opens a message by the `id` that it has in this queue or its archive. */
export function OpenRow({
  queue,
  id,
  scope,
}: TabProps & { id: string; scope?: string | undefined }) {
  const { data, error } = useLive<Messages>(
    withQuery(`queues/${encodeURIComponent(queue.name)}/messages`, { id, state: scope }),
  );
  if (data === undefined) {
    return error ? <Failure error={error} /> : null;
  }
  const [message] = data.messages;
  return message === undefined ? (
    <p class="notice">That message is no longer here.</p>
  ) : (
    <OpenMessage queue={queue} messageId={message.messageId} />
  );
}

/** Opens the message that has been due the longest, which can be far down the list. */
export function OpenOldest({ queue }: TabProps) {
  const { data, error } = useLive<OldestMessage>(
    `queues/${encodeURIComponent(queue.name)}/oldest-message`,
  );
  if (data === undefined) {
    return error ? <Failure error={error} /> : null;
  }
  return data.id === null ? (
    <p class="notice">No message is due any more.</p>
  ) : (
    <OpenRow queue={queue} id={data.id} />
  );
}
