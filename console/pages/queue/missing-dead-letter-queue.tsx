import { queueAddress } from '../../addresses.ts';
import { useLive } from '../../live.ts';
import type { TabProps } from './tab.ts';

const pauseMs = 2000;

export function useIsDeadLetterQueueMissing(queue: TabProps['queue']): boolean {
  const { deadLetterQueue: target, deadLetterQueueDetails: details } = queue;
  // The details are also absent if the key may not view the target, or if its database is down.
  const path = target && !details ? `queues/${encodeURIComponent(target)}` : undefined;
  return useLive(path, pauseMs).error?.code === 'QueueDoesNotExist';
}

export function MissingDeadLetterQueue({ queue }: TabProps) {
  const { name, deadLetterQueue: target } = queue;
  return useIsDeadLetterQueueMissing(queue) ? (
    <p class="notice problem">
      The dead-letter queue <b>{target}</b> does not exist, so failing messages are retried until
      they expire. Create it again, or <a href={queueAddress(name, 'settings')}>choose another</a>.
    </p>
  ) : null;
}
