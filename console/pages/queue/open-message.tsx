import { useEffect } from 'preact/hooks';
import type { OldestMessage } from '../../../src/admin/console/shapes.ts';
import { useFilters } from '../../addresses.ts';
import { useLive } from '../../live.ts';
import { Failure } from '../../parts/states.tsx';
import type { TabProps } from './tab.ts';

/** Replaces `open` in the URL with an ID, so that no other message takes the place of one that is moved or deleted. */
export function OpenMessage({ id }: { id: string }) {
  const { setFilters } = useFilters();
  useEffect(() => setFilters({ open: undefined, message: id }), [id]);
  return null;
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
    <OpenMessage id={data.id} />
  );
}
