import type { RefusalReason } from './refusal-reasons.ts';

/** The database's errors use the words of SQS and SQL. These add the library's call that helps. */
const calls: Readonly<Partial<Record<RefusalReason, string>>> = {
  unknown_queue:
    'To create a queue, call createQueue({ queueName }). For a job, call migrate(url, { jobs }).',
  unknown_topic: 'To create a topic, call createTopic({ topicName }).',
  unknown_attribute:
    'An example is attributes: { VisibilityTimeout: 60, RedrivePolicy: { deadLetterTargetArn, maxReceiveCount: 5 } }.',
  unknown_dead_letter_queue: 'Create the dead-letter queue first, with createQueue({ queueName }).',
  different_attributes: 'To change it, call setQueueAttributes({ queueName, attributes }).',
  untyped_message_attribute: 'Pass a string, a number or { dataType, stringValue }.',
  deduplication_without_fifo:
    "On a standard queue, deduplicate with sendKeyedMessage({ queueName, messageKey, messageBody }), or with the option key of a job's send.",
  delay_beyond_retention: 'To raise it, call setQueueAttributes({ queueName, attributes }).',
  delay_beyond_any_retention:
    'Call createSchedule({ scheduleName, queueName, messageBody, sendAt }).',
};

const migration =
  'call migrate(databaseUrl) from trunkline-library/migrate or trunkline/migrate, or run `trunkline migrate`';

/** What PostgreSQL's own errors mean when they are about Trunkline's schema, by SQLSTATE. */
const setupHints: Readonly<Record<string, string>> = {
  '3F000': `Trunkline is not installed in this database. To install it, ${migration}.`,
  '42883': `The schema may be older than the library. To upgrade it, ${migration}. If it is more than one release newer, upgrade the library instead.`,
};

/** Trunkline's own refusals have the same SQLSTATE, and come with their own advice. */
const ungranted = /^permission denied for (function|procedure|schema trunkline)/;
const grantHint =
  "An administrator gives a role the functions that it needs with trunkline.grant_queues('<role>', '<queue>') or trunkline.grant_topics.";

const prefix = '\nHint: ';

/** Returns the message of a refusal, followed by the database's hint and the library's. */
export function withHint(
  message: string,
  hint: string | undefined,
  reason: RefusalReason | undefined,
): string {
  const text = [hint, reason && calls[reason]].filter(Boolean).join(' ');
  return text === '' ? message : message + prefix + text;
}

/** For commands and files, whose users do not call the library. */
export function withoutHint(message: string): string {
  return message.split(prefix)[0] as string;
}

export function addSetupHint(error: unknown, { sqlState = '', message = '' } = {}): void {
  const hint = ungranted.test(message) ? grantHint : setupHints[sqlState];
  if (hint !== undefined) {
    addHint(error, hint);
  }
}

/** Adds to the driver's error instead of replacing it, because programs test its class and code. */
export function addHint(error: unknown, hint: string): void {
  if (error instanceof Error && !error.message.includes(hint)) {
    const { message, stack } = error;
    const hinted = message + prefix + hint;
    // Node.js prints the stack, which has its own copy of the message.
    Reflect.set(
      error,
      'stack',
      stack?.replace(message, () => hinted),
    );
    Reflect.set(error, 'message', hinted);
    // An ORM's own message may be only the statement, so a log shows its cause instead.
    addHint(error.cause, hint);
  }
}
