import { useMemo } from 'preact/hooks';
import type { Message, QueueDetails } from '../../../src/admin/console/shapes.ts';
import { innerMessage } from '../../../src/admin/envelope.ts';
import { queueAddress, useFilters } from '../../addresses.ts';
import { formatDuration, secondsSince } from '../../format.ts';
import { priorityOf } from '../../priority.ts';

export const stateNames = {
  visible: 'Visible',
  in_flight: 'In flight',
  delayed: 'Delayed',
  deleted: 'Deleted',
  discarded: 'Discarded',
  expired: 'Expired',
};

export function State({ message: { state, retryAt } }: { message: Message }) {
  return (
    <span class={`state ${state.replace('_', '-')}`}>
      <span>{retryAt ? 'Retrying' : stateNames[state]}</span>
    </span>
  );
}

function Priority({ message, queue }: { message: Message; queue: QueueDetails }) {
  const level = priorityOf(message, queue);
  return level === 0 ? null : <span class="priority tag">priority {level}</span>;
}

const previewLength = 160;

function Preview({ body }: { body: string }) {
  // The list is rendered again with each refresh of the figures.
  const text = useMemo(() => innerMessage(body).slice(0, previewLength), [body]);
  return <>{text}</>;
}

interface MessageListProps {
  messages: readonly Message[];
  queue: QueueDetails;
  openId: string | undefined;
  selected: ReadonlySet<string>;
  /** Undefined when nothing may be changed, so there is nothing to select for. */
  onSelect: ((selected: ReadonlySet<string>) => void) | undefined;
}

export function MessageList({ messages, queue, openId, selected, onSelect }: MessageListProps) {
  const { filters } = useFilters();
  const hasGroups = !filters.group && messages.some((message) => message.messageGroupId !== null);
  const isArchive = messages.some((message) => message.archivedAt !== null);
  const toggle = (id: string) => {
    const next = new Set(selected);
    if (!next.delete(id)) {
      next.add(id);
    }
    onSelect?.(next);
  };
  return (
    <table class="messages">
      <thead>
        <tr>
          {onSelect && (
            <th class="check">
              <input
                type="checkbox"
                aria-label="Select all"
                checked={selected.size === messages.length}
                onChange={(event) =>
                  onSelect(new Set(event.currentTarget.checked ? messages.map(({ id }) => id) : []))
                }
              />
            </th>
          )}
          <th scope="col">Message</th>
          {hasGroups && (
            <th scope="col" class="group">
              Group
            </th>
          )}
          <th scope="col" class="number">
            Receives
          </th>
          <th scope="col" class="number">
            {isArchive ? 'Archived' : 'Age'}
          </th>
        </tr>
      </thead>
      <tbody>
        {messages.map((message) => (
          <tr key={message.id} aria-current={message.id === openId ? 'true' : undefined}>
            {onSelect && (
              <td class="check">
                <input
                  type="checkbox"
                  aria-label={`Select ${message.messageId}`}
                  checked={selected.has(message.id)}
                  onChange={() => toggle(message.id)}
                />
              </td>
            )}
            <th scope="row">
              <State message={message} />
              <Priority message={message} queue={queue} />
              <a
                href={queueAddress(queue.name, isArchive ? 'archive' : 'messages', {
                  ...filters,
                  message: message.id,
                })}
                data-row
              >
                <Preview body={message.body} />
              </a>
              {message.lastError && <small class="last-error dead">{message.lastError}</small>}
            </th>
            {hasGroups && <td class="group">{message.messageGroupId}</td>}
            <td class={message.receiveCount > 2 ? 'number dead' : 'number'}>
              {message.receiveCount}
            </td>
            <td class="number">
              {formatDuration(secondsSince(message.archivedAt ?? message.sentAt))}
              {isArchive && ' ago'}
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}
