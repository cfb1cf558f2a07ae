import type { ComponentChildren } from 'preact';
import type { ApiError } from '../api.ts';

/** What to do about errors whose text does not say it, by their text or their code. */
const nextSteps: Record<string, string> = {
  NoAnswer: 'Check your network, and that Trunkline is running.',
  AccessDenied:
    'If this names a database role, grant it the privilege. If it names an access key, sign in with one whose policy allows it.',
  QueueDoesNotExist: 'Check the spelling of its name. It may also have been deleted.',
  RequestThrottled: 'There were too many requests or wrong secrets. Wait a minute, and try again.',
  'Invalid parameter: Topic Name':
    'Use up to 256 letters, digits, hyphens and underscores. Only the name of a FIFO topic ends in .fifo.',
  'Invalid parameter: Attributes Reason: Subscription already exists with different attributes':
    'The subscription has not changed. To change it, unsubscribe the queue first.',
};

export function Failure({ error }: { error: ApiError }) {
  return (
    <div class="notice problem" role="alert">
      <p>{error.message}</p>
      <p class="muted">
        {nextSteps[error.code] ?? nextSteps[error.message]} <code>{error.code}</code>
      </p>
    </div>
  );
}

/** What stands where a list would be, and what to do next. */
export function Empty({ title, children }: { title: string; children?: ComponentChildren }) {
  return (
    <div class="empty">
      <h2>{title}</h2>
      {children}
    </div>
  );
}

export function NoPeeking() {
  return (
    <Empty title="Your access key may not view the messages">
      <p>
        That requires <code>sqs:ReceiveMessage</code> on this queue.
      </p>
    </Empty>
  );
}

/** Stands in for a list until its first response or error. */
export function Loading({ data, error }: { data?: unknown; error?: ApiError | undefined }) {
  return data === undefined && error === undefined ? (
    <p class="loading" role="status">
      Loading…
    </p>
  ) : null;
}
