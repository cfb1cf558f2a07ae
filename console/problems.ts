import type { QueueSummary } from '../src/admin/console/shapes.ts';
import type { ProblemName } from '../src/admin/problem-names.ts';
import { queueAddress, root } from './addresses.ts';

export const problemLabels: Record<ProblemName, string> = {
  failing: 'failing',
  expiring: 'expiring',
  unattended: 'unattended',
  stuck_group: 'stuck',
  behind: 'behind',
  maintenance_overdue: 'no maintenance',
  dead_letters: 'dead letters',
  paused: 'paused',
  limited: 'limited',
};

export function hasProblem({ problems }: QueueSummary, name: ProblemName): boolean {
  return problems.some(({ problem }) => problem === name);
}

export interface Cause {
  href: string;
  label: string;
  /** Whether the page shows messages, which not every viewer may see. */
  isPeeking?: true;
}

/** Returns the page that explains a problem. */
export function causeOf(queue: QueueSummary, problem: ProblemName): Cause {
  const { name } = queue;
  const messages = (label: string, filter: Record<string, string> = {}): Cause => ({
    href: queueAddress(name, 'messages', filter),
    label,
    isPeeking: true,
  });
  switch (problem) {
    case 'failing':
      if (queue.retrying > 0) {
        return messages('Show the errors', { state: 'retrying' });
      }
      return queue.visible + queue.inFlight === 0 && queue.deadLetterQueue !== null
        ? causeOf(queue, 'dead_letters')
        : messages('Show the oldest messages');
    case 'expiring':
      return messages('Show the oldest messages');
    case 'stuck_group':
      return messages('Show the group', { group: queue.stuckGroupId ?? '' });
    case 'unattended':
    case 'behind':
      return { href: queueAddress(name, 'overview', { hours: '1' }), label: 'Show the last hour' };
    case 'maintenance_overdue':
      return { href: `${root}health`, label: 'Show the health checks' };
    case 'dead_letters':
      return { href: queueAddress(name, 'dead-letters'), label: 'Show the reasons' };
    case 'paused':
      return { href: queueAddress(name, 'events'), label: 'Show the events' };
    case 'limited':
      return queue.limitedBy === 'max_in_flight_per_group'
        ? { href: queueAddress(name, 'groups'), label: 'Show the groups', isPeeking: true }
        : { href: queueAddress(name, 'settings'), label: 'Show the limits' };
  }
}

/** The rate covers an hour, so it is red only while the queue is failing. */
export function failureClass(queue: QueueSummary): string {
  if (hasProblem(queue, 'failing')) {
    return 'dead';
  }
  return queue.failureRate ? '' : 'zero';
}
