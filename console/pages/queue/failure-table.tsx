import { useState } from 'preact/hooks';
import type { DeadLetterReasons } from '../../../src/admin/console/shapes.ts';
import { queueAddress } from '../../addresses.ts';
import { formatCount, formatDuration, formatTime, secondsSince } from '../../format.ts';
import { useIsNarrow } from '../../parts/media.ts';
import { useCan } from '../../session.ts';
import { RepairDialog } from './matching-actions.tsx';

/** The messages in a dead-letter queue that have the same source and reason. */
export type Failures = DeadLetterReasons['reasons'][number] &
  Pick<DeadLetterReasons, 'allowedActions'> & { queueName: string };

/** Adds up the steps in which a dead-letter queue was read, and puts the commonest failures first. */
export function mergeFailures(queueName: string, steps: readonly DeadLetterReasons[]): Failures[] {
  const groups = new Map<string, Failures>();
  for (const { reasons, allowedActions } of steps) {
    for (const group of reasons) {
      const key = `${group.source} ${group.reason ?? ''}`;
      const known = groups.get(key) ?? { ...group, count: 0 };
      const [firstAt = '', , , lastAt = ''] = [
        known.firstAt,
        known.lastAt,
        group.firstAt,
        group.lastAt,
      ].sort();
      const count = known.count + group.count;
      groups.set(key, { ...group, count, firstAt, lastAt, queueName, allowedActions });
    }
  }
  return [...groups.values()].sort((a, b) => b.count - a.count);
}

interface Selection {
  queueName: string;
  filter: { source?: string | undefined; reason?: string };
  subject: string;
}

interface Retrying {
  isAllowed(failures: Failures): boolean;
  open(selection: Selection): void;
  /** Render it outside the table, whose rows disappear as their messages are retried. */
  dialog: preact.JSX.Element | undefined;
}

export function useRetrying(): Retrying {
  const [selection, open] = useState<Selection>();
  const canSendSomewhere = useCan()('SendMessage');
  const name = selection?.queueName ?? '';
  return {
    isAllowed: ({ allowedActions }) => canSendSomewhere && allowedActions.includes('DeleteMessage'),
    open,
    dialog: selection && (
      <RepairDialog
        queue={{ name, type: name.endsWith('.fifo') ? 'fifo' : 'standard' }}
        action="retry"
        title="Retry failed messages"
        subject={selection.subject}
        filter={selection.filter}
        onClose={() => open(undefined)}
      />
    ),
  };
}

const ago = (time: string): string => `${formatDuration(secondsSince(time))} ago`;

export function FailureTable({
  rows,
  retrying,
}: {
  rows: readonly Failures[];
  retrying: Retrying;
}) {
  const isNarrow = useIsNarrow();
  const hasButtons = rows.some(retrying.isAllowed);
  return (
    <div class="scroll">
      <table class="groups">
        <thead>
          <tr>
            <th scope="col">Reason</th>
            {!isNarrow && <th scope="col">Job or queue</th>}
            {(isNarrow ? ['Failed'] : ['Failed', 'First', 'Last']).map((label) => (
              <th key={label} scope="col" class="number">
                {label}
              </th>
            ))}
            {hasButtons && <td />}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => {
            const { queueName, source, reason, count, firstAt, lastAt } = row;
            const filter = { source, reason: reason ?? '(none)' };
            const label = reason ?? 'No error recorded';
            const subject = `${source}: ${label}`;
            return (
              <tr key={`${queueName} ${source} ${filter.reason}`}>
                <th scope="row">
                  <a href={queueAddress(queueName, 'messages', filter)}>{label}</a>
                  {isNarrow && (
                    <small>
                      {source}, last {ago(lastAt)}
                    </small>
                  )}
                </th>
                {!isNarrow && <td>{source}</td>}
                <td class="number dead">{formatCount(count)}</td>
                {!isNarrow &&
                  [firstAt, lastAt].map((time, index) => (
                    <td key={index} class="number" title={formatTime(time)}>
                      {ago(time)}
                    </td>
                  ))}
                {hasButtons && (
                  <td class="number">
                    {retrying.isAllowed(row) && (
                      <button
                        type="button"
                        onClick={() => retrying.open({ queueName, filter, subject })}
                      >
                        Retry
                      </button>
                    )}
                  </td>
                )}
              </tr>
            );
          })}
        </tbody>
      </table>
    </div>
  );
}
