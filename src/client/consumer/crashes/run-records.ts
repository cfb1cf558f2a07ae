import { perPool } from '../../../core/pools/per-pool.ts';
import type { Message } from '../../requests/message.ts';
import type { Delivery } from '../delivery.ts';
import type { Scope } from '../scope.ts';
import type { RecordingReport, RecordRuns, Risk, RunState } from './recording.ts';

/** A message with this many interruptions is a suspect. A single crash says little about the messages that it hits. */
export const suspectFrom = 2;
/** Entries are left over only if an override of `receive` drops messages. */
const maxUnclaimed = 10_000;
const riskKey = Symbol('trunkline.risk');

/**
 * Records the start of each run whose receive was tentative. Without that record, a crash would repeat a job that has a
 * single attempt. An override of `receive` can buffer, merge or copy messages, so their risk does not travel in the
 * report. It is set on the message, and kept by receipt handle for copies that lack symbols.
 */
export class RunRecords {
  readonly #scope: Scope;
  readonly #unclaimed: Map<string, Risk>;
  #record: RecordRuns | undefined;

  constructor(scope: Scope) {
    this.#scope = scope;
    this.#unclaimed = perPool(scope.source.transactions ?? this, RunRecords, () => new Map());
  }

  /** Marks the messages of a tentative receive. */
  onReport(report: RecordingReport): void {
    const { messages = [], hasLastAttempt: isLast = false, interruptions, record } = report;
    this.#record = record ?? this.#record;
    if (
      record === undefined ||
      typeof interruptions !== 'number' ||
      !(isLast || interruptions > 0)
    ) {
      return;
    }
    const isOnlyAttempt = isLast && messages.every(isFirstReceive);
    for (const message of messages) {
      const risk = { isLast, isOnlyAttempt, interruptions, record, original: { ...message } };
      Reflect.set(message, riskKey, risk);
      this.#unclaimed.set(message.receiptHandle, risk);
      if (this.#unclaimed.size > maxUnclaimed) {
        this.#unclaimed.delete(this.#unclaimed.keys().next().value as string);
      }
    }
  }

  /** Sets the risk of deliveries that have just arrived. */
  assess(deliveries: readonly Delivery[]): void {
    for (const delivery of deliveries) {
      const { message } = delivery;
      const risk: Risk | undefined =
        Reflect.get(message, riskKey) ?? this.#unclaimed.get(message.receiptHandle);
      if (risk !== undefined) {
        Reflect.deleteProperty(message, riskKey);
        this.#unclaimed.delete(risk.original.receiptHandle);
      }
      delivery.risk = risk;
    }
  }

  /** Records the state of the tentative ones among these deliveries, and returns whether it could. Never rejects. */
  async record(deliveries: readonly Delivery[], state: RunState): Promise<boolean> {
    const risks = deliveries.flatMap(({ risk }) => risk ?? []);
    for (const record of new Set(risks.map((risk) => risk.record))) {
      const messages = risks.filter((risk) => risk.record === record).map((risk) => risk.original);
      if (!(await this.#call(record, messages, state))) {
        return false;
      }
    }
    return true;
  }

  /** A backoff that is set as a visibility timeout would look like an interruption. */
  async recordFailure({ message, risk }: Delivery): Promise<void> {
    const record = risk?.record ?? this.#record;
    if (record !== undefined) {
      await this.#call(record, [risk?.original ?? message], 'failed');
    }
  }

  async #call(record: RecordRuns, messages: Message[], state: RunState): Promise<boolean> {
    const { calls, reporter } = this.#scope;
    const onError = (error: unknown): false => {
      reporter.error(error, state === 'failed' ? 'release' : 'receive');
      return false;
    };
    // A locked message counts as not recorded, because the consumer never waits for a row.
    return await calls
      .retry((call) => record(messages, state, { ...call, onLocked() {} }), onError)
      .catch(onError);
  }
}

/** If that holds for all the messages of a receive that has a last attempt, their queue allows only one. */
function isFirstReceive({ receiveCount }: Message): boolean {
  return receiveCount === 1;
}
