import type { Pool } from 'pg';
import { toKeyedSendParameters } from '../../client/requests/keys/statements.ts';
import type { MessageToSend } from '../../client/requests/requests.ts';
import { delaySql } from '../../client/requests/send-at.ts';
import { Trunkline } from '../../client/trunkline/trunkline.ts';
import { call } from '../../core/call.ts';
import { type ErrorCode, TrunklineError } from '../../core/errors/error.ts';
import { watchForDuplicates } from '../../postgres/stores/duplicates.ts';
import type { MessageToImport } from './import-formats.ts';

export interface ImportedMessage {
  location: string;
  message: MessageToImport;
}

/** A FIFO queue drops a duplicate, and a message is skipped if another one is waiting with its key. */
type Outcome = 'sent' | 'duplicates' | 'skipped';

/** A job's key also addresses a job that waits for a retry, so it has a function of its own. */
const sendKeyed = (isJob: boolean): string => `
select to_json(outcome)::text as result
from trunkline.${isJob ? 'send_keyed_job' : 'send_keyed_message'}(
  queue_name => $1::text,
  message_key => $2::text,
  message_body => $3::text,
  delay_seconds => ${delaySql('($4::text::json -> 0)')},
  message_attributes => $5::text::jsonb,
  message_group_id => $6::text::json ->> 0,
  trace_header => $7::text::json ->> 0,
  on_conflict => $8::text::json ->> 0
)`;

async function isJobQueue(pool: Pool, queueName: string): Promise<boolean> {
  const { rows } = await pool.query(
    `select from trunkline.queues as queue
    where account_id = trunkline._account_id() and name = $1 and trunkline._is_job(queue)`,
    [queueName],
  );
  return rows.length > 0;
}

/** Sends all messages or none, and returns what has become of each. */
export async function sendBatch(
  pool: Pool,
  queueName: string,
  entries: readonly ImportedMessage[],
  { rollsBack = false } = {},
): Promise<Outcome[]> {
  const trunkline = new Trunkline(pool);
  const isJob =
    entries.some(({ message }) => message.messageKey) && (await isJobQueue(pool, queueName));
  const isDuplicate = await watchForDuplicates(pool, queueName);
  return await trunkline.transaction(async (transaction, executor) => {
    const outcomes: Outcome[] = [];
    const unkeyed: MessageToSend[] = [];
    const sendUnkeyed = async (): Promise<void> => {
      const request = { queueName, entries: unkeyed.splice(0) };
      for (const { sequenceNumber } of await trunkline.sendMessageBatch(request, transaction)) {
        outcomes.push(isDuplicate(sequenceNumber) ? 'duplicates' : 'sent');
      }
    };
    for (const entry of entries) {
      const { messageKey, ...message } = entry.message;
      if (messageKey === undefined) {
        unkeyed.push(message);
        continue;
      }
      await sendUnkeyed();
      const values = toKeyedSendParameters({ queueName, messageKey, onConflict: 'keep' }, message);
      const [outcome] = await call<string>(executor, sendKeyed(isJob), values);
      outcomes.push(outcome === 'sent' ? 'sent' : 'skipped');
    }
    await sendUnkeyed();
    if (rollsBack) {
      throw new Error('Rolls the transaction back.');
    }
    return outcomes;
  });
}

const messageErrors: readonly ErrorCode[] = [
  'InvalidMessageContents',
  'InvalidParameterValue',
  'MissingParameter',
];

export function isAboutMessage(error: unknown): boolean {
  return error instanceof TrunklineError && messageErrors.includes(error.code);
}

/** Finds the first message that the queue rejects, by bisection in transactions that are rolled back. */
export async function findInvalid(
  pool: Pool,
  queueName: string,
  entries: readonly ImportedMessage[],
): Promise<{ location: string; error: unknown } | undefined> {
  const trySending = (some: readonly ImportedMessage[]): Promise<unknown> =>
    sendBatch(pool, queueName, some, { rollsBack: true }).catch((error: unknown) => error);

  let suspects = entries;
  while (suspects.length > 1) {
    const half = suspects.slice(0, suspects.length / 2);
    suspects = isAboutMessage(await trySending(half)) ? half : suspects.slice(half.length);
  }
  const error = await trySending(suspects);
  return suspects[0] && isAboutMessage(error)
    ? { location: suspects[0].location, error }
    : undefined;
}

const explanations = {
  duplicates: (count: number, first: string): string =>
    `Dropped as duplicates: ${count}, starting with ${first}. The queue has had their deduplication IDs in the last five minutes. To send them anyway, change their MessageDeduplicationId, or wait.`,
  skipped: (count: number, first: string): string =>
    `Skipped: ${count}, starting with ${first}. Messages with the same keys are already waiting.`,
};

/** Counts the outcomes of an import. */
export class Tally {
  /** Has the other outcomes only if they have occurred. */
  readonly counts: Partial<Record<Outcome, number>> = { sent: 0 };
  readonly #firstLocations = new Map<Exclude<Outcome, 'sent'>, string>();

  add(entries: readonly ImportedMessage[], outcomes: readonly Outcome[]): void {
    for (const [index, outcome] of outcomes.entries()) {
      this.counts[outcome] = (this.counts[outcome] ?? 0) + 1;
      if (outcome !== 'sent' && !this.#firstLocations.has(outcome)) {
        this.#firstLocations.set(outcome, entries[index]?.location.toLowerCase() ?? '');
      }
    }
  }

  /** Returns a line for each kind of message that was not stored. */
  describeOmissions(): string[] {
    return [...this.#firstLocations].map(([outcome, first]) =>
      explanations[outcome](this.counts[outcome] ?? 0, first),
    );
  }
}
