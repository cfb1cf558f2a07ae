import type { QueueAddress } from '../sqs/queue-address.ts';

/** Names either a queue or a topic. */
export interface Target {
  queueName: string | null;
  topicName: string | null;
}

/** A console user with an access key. Where a viewer is optional, its absence means that nothing is hidden. */
export interface Viewer {
  accountId: string;
  accessKeyId: string | undefined;
  /** Applies to the viewer's own account. */
  mayView(target: Target): boolean;
}

export function maySee(
  viewer: Viewer | undefined,
  kind: 'queue' | 'topic',
  { accountId, name }: QueueAddress,
): boolean {
  const target = { queueName: null, topicName: null, [`${kind}Name`]: name };
  return viewer === undefined || (accountId === viewer.accountId && viewer.mayView(target));
}

/** Joins the names that a finding shows, and counts the rest of its total. */
export function listNames(shown: readonly string[], total: number): string {
  if (shown.length === 0) {
    return `${total} that this access key may not view`;
  }
  return [...shown, ...(total > shown.length ? [`${total - shown.length} more`] : [])].join('; ');
}
