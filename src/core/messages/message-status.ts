import type { backlogStates, outcomes } from './message-states.ts';

export interface MessageStatusRequest {
  /** The queue that the message was sent to. */
  queueName: string;
  messageId: string;
}

/** One failed attempt. */
export interface MessageError {
  /** The receive count at the time. Errors from before 0.8.0 have none. */
  attempt: number | undefined;
  at: Date | undefined;
  /** Undefined if the attempt failed without an error. */
  error: string | undefined;
}

/** What has become of a message. With `gone` and `other_database`, all fields but `phase` are undefined. */
export interface MessageStatus {
  /** The state as an application would show it. Only an archive can tell `done` from `unknown`. */
  phase: 'queued' | 'running' | 'retrying' | 'done' | 'dead_lettered' | 'unknown';
  state:
    | (typeof backlogStates | typeof outcomes)[number]
    | 'dead_lettered'
    | 'gone'
    | 'other_database';
  receiveCount: number | undefined;
  sentAt: Date | undefined;
  visibleAt: Date | undefined;
  firstReceivedAt: Date | undefined;
  receivedAt: Date | undefined;
  /** Set while the message is retrying. */
  retryAt: Date | undefined;
  /** The queue that has the message now, or has archived it, unless that is the queue that was asked. */
  deadLetterQueueName: string | undefined;
  deadLetteredAt: Date | undefined;
  archivedAt: Date | undefined;
  /** Undefined without the `peek` privilege. */
  lastError: string | undefined;
  /** The last five, oldest first. Undefined without the `peek` privilege. */
  errors: MessageError[] | undefined;
  /** The frames of the stack trace of `lastError`, if the library has stored one. */
  stackTrace?: string | undefined;
  /** The key of a job. Undefined without the `peek` privilege. */
  key?: string | undefined;
  /** The first send under this message ID. Unlike `sentAt`, it survives dead-lettering and a retry. */
  firstSentAt?: Date | undefined;
  /** All receives under this message ID. Unlike `receiveCount`, it survives a retry. */
  totalAttempts?: number | undefined;
}

/** An element of `trunkline._error_history`. */
export interface DescribedError {
  attempt: number | null;
  at: string | null;
  error: string | null;
}

/** A row of `trunkline.message_status` in JSON. */
export interface MessageStatusRow {
  state: MessageStatus['state'];
  receive_count: number | null;
  sent_at: string | null;
  visible_at: string | null;
  first_received_at: string | null;
  received_at: string | null;
  retry_at: string | null;
  dead_letter_queue_name: string | null;
  dead_lettered_at: string | null;
  archived_at: string | null;
  last_error: string | null;
  errors: DescribedError[] | null;
  /** The library adds this. An administrator can keep stack traces from a role by revoking their function. */
  may_have_stack_trace?: boolean | null;
  /** From the setting `trunkline.message_key`, which is empty or null if there is no key. */
  key?: string | null;
  /** From the setting `trunkline.message_totals`. */
  totals?: { first_sent_at: string | null; total_attempts: number | null } | null;
}

function toDate(time: string | null): Date | undefined {
  return time === null ? undefined : new Date(time);
}

export function toMessageError({ attempt, at, error }: DescribedError): MessageError {
  return { attempt: attempt ?? undefined, at: toDate(at), error: error ?? undefined };
}

export function phaseOf(
  row: Pick<MessageStatusRow, 'state' | 'receive_count' | 'retry_at' | 'dead_letter_queue_name'>,
): MessageStatus['phase'] {
  // A message that was deleted from its dead-letter queue has not succeeded.
  if (row.dead_letter_queue_name !== null) {
    return 'dead_lettered';
  }
  switch (row.state) {
    case 'in_flight':
      return row.retry_at === null ? 'running' : 'retrying';
    case 'visible':
    case 'delayed':
      return row.receive_count ? 'retrying' : 'queued';
    case 'deleted':
      return 'done';
    default:
      return 'unknown';
  }
}

export function toMessageStatus(row: MessageStatusRow): MessageStatus {
  return {
    phase: phaseOf(row),
    state: row.state,
    receiveCount: row.receive_count ?? undefined,
    sentAt: toDate(row.sent_at),
    visibleAt: toDate(row.visible_at),
    firstReceivedAt: toDate(row.first_received_at),
    receivedAt: toDate(row.received_at),
    retryAt: toDate(row.retry_at),
    deadLetterQueueName: row.dead_letter_queue_name ?? undefined,
    deadLetteredAt: toDate(row.dead_lettered_at),
    archivedAt: toDate(row.archived_at),
    lastError: row.last_error ?? undefined,
    errors: row.errors?.map(toMessageError),
    firstSentAt: toDate(row.totals?.first_sent_at ?? null),
    totalAttempts: row.totals?.total_attempts ?? undefined,
    ...(row.key && { key: row.key }),
  };
}
