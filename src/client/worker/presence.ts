import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import { call, onlyResult } from '../../core/call.ts';
import { endsWithin, pause } from '../../core/timers.ts';
import { Calls } from '../consumer/calls.ts';
import { briefLockTimeoutMs, withLockTimeout } from '../consumer/database/lock-waits.ts';
import type { Activity, Roster } from '../consumer/monitoring/activity.ts';
import type { DatabaseLike } from '../database/database.ts';
import { readCommitted } from '../requests/read-committed.ts';
import { statements } from '../requests/statements.ts';
import { warnIfUnavailable } from '../shared/unavailable.ts';
import { abortableExecutor } from './abortable-executor.ts';

const sampleIntervalMs = 10_000;
/** An unchanged report is repeated once a minute. The view `workers` allows for the loss of one. */
const samplesPerRepeat = 6;
/** It is long because an ORM cannot withdraw a statement that waits for its pool, so retries would pile up there. */
const writeTimeoutMs = 30_000;
/** This is all that an outage adds to a stop. A removal that has been sent by then still takes effect. */
const leaveTimeoutMs = 250;
const maxMessagesPerJob = 20;
const maxLabelLength = 200;
const maxDurationMs = 2 ** 31 - 1;

/** The argument of `trunkline._record_worker`. */
interface Report {
  host: string;
  pid: number;
  label: string | undefined;
  uptimeMs: number;
  isStopping: boolean;
  waitingQueueNames: string[];
  /** Each is a `trunkline.reported_job`. */
  jobs: {
    queue_name: string;
    concurrency: number;
    running: number;
    message_ids: string[];
    durations_ms: number[];
  }[];
}

/**
 * Returns a label that PostgreSQL can store.
 *
 * @throws {TypeError} unless it is a string or missing
 */
export function toLabel(label: string | undefined): string | undefined {
  return label?.slice(0, maxLabelLength).replace(/[\0\p{Surrogate}]/gu, '\uFFFD');
}

/** Shows a Worker in the view `workers` of one database, for as long as any of its consumers there is running. */
export class Presence implements Roster {
  readonly #database: DatabaseLike;
  readonly #label: string | undefined;
  readonly #samplers = new Set<() => Activity>();
  #row: WorkerRow | undefined;

  constructor(database: DatabaseLike, label: string | undefined) {
    this.#database = database;
    this.#label = label;
  }

  join(sample: () => Activity): () => Promise<void> {
    this.#samplers.add(sample);
    this.#row ??= new WorkerRow(this.#database, this.#label, () =>
      [...this.#samplers].map((each) => each()),
    );
    const row = this.#row;
    return async () => {
      this.#samplers.delete(sample);
      if (this.#samplers.size === 0) {
        this.#row = undefined;
        await row.remove();
      }
    };
  }
}

/** A worker's row from one start to the next stop. It reports no outage, because no job depends on it. */
class WorkerRow {
  readonly #database: DatabaseLike;
  readonly #label: string | undefined;
  readonly #id = randomUUID();
  readonly #startedAtMs = performance.now();
  readonly #calls = new Calls(writeTimeoutMs);
  readonly #leaving = new AbortController();
  readonly #ended: Promise<void>;
  #mayExist = false;

  constructor(database: DatabaseLike, label: string | undefined, sample: () => Activity[]) {
    this.#database = database;
    this.#label = label;
    // The worker's other consumers start in the same turn, and belong in the first report.
    this.#ended = Promise.resolve().then(() => this.#keep(sample));
  }

  /** Starts no statement after it has resolved, since the application may then close its pool. */
  async remove(): Promise<void> {
    this.#leaving.abort();
    await endsWithin(this.#ended, leaveTimeoutMs);
    this.#calls.close();
  }

  /** Runs one statement at a time, so that no report overtakes the removal. */
  async #keep(sample: () => Activity[]): Promise<void> {
    const { signal } = this.#leaving;
    let written: string | undefined;
    for (let samples = 0; !signal.aborted; samples += 1) {
      const activities = sample();
      const text = JSON.stringify(activities);
      if (text !== written || samples >= samplesPerRepeat) {
        written = (await this.#write(activities)) ? text : undefined;
        samples = 0;
      }
      await pause(sampleIntervalMs, signal);
    }
    if (this.#mayExist) {
      await this.#call(statements.recordWorker, [this.#id, null]).catch(() => {});
    }
  }

  /** Returns false if the next sample should try again. */
  async #write(activities: Activity[]): Promise<boolean> {
    try {
      this.#mayExist = true;
      return await this.#call(statements.recordWorker, [this.#id, this.#toReport(activities)]);
    } catch (error) {
      warnIfUnavailable('The worker is missing from the view workers.', error);
      return false;
    }
  }

  #toReport(activities: Activity[]): Report {
    const nowMs = performance.now();
    return {
      host: hostname(),
      pid: process.pid,
      label: this.#label,
      uptimeMs: Math.round(nowMs - this.#startedAtMs),
      isStopping: activities.every(({ isStopping }) => isStopping),
      waitingQueueNames: activities
        .filter(({ isWaitingAfterCrash }) => isWaitingAfterCrash)
        .map(({ queueName }) => queueName),
      jobs: activities.map(({ queueName, concurrency, running }) => {
        const longest = running
          .toSorted((one, other) => one.startedAtMs - other.startedAtMs)
          .slice(0, maxMessagesPerJob);
        return {
          queue_name: queueName,
          concurrency,
          running: running.length,
          message_ids: longest.map(({ messageId }) => messageId),
          durations_ms: longest.map(({ startedAtMs }) =>
            Math.min(Math.round(nowMs - startedAtMs), maxDurationMs),
          ),
        };
      }),
    };
  }

  /** The lock timeout is brief, because a heartbeat may be waiting for the connection. */
  #call(statement: string, values: unknown[]): Promise<boolean> {
    return this.#calls.run(({ signal }) => {
      const executor = readCommitted(abortableExecutor(this.#database, signal), this.#database);
      return call<boolean>(withLockTimeout(executor, briefLockTimeoutMs), statement, values).then(
        onlyResult,
      );
    });
  }
}
