import type { JobStatus } from '../../../../src/client/index.ts';
import type { Hours, Receiver } from './histories.ts';

/** What a user can see of a job. */
export interface Facts {
  phase: JobStatus['phase'];
  value: unknown;
  priority: number;
  group: string | undefined;
  /** When its next attempt may start. */
  dueAt: Hours;
}

type Allowed = { [Name in keyof Facts]?: Facts[Name][] };

/** Throws the sentence of the manual that does not hold. */
export function must(sentence: string, holds: boolean, detail?: unknown): asserts holds {
  if (!holds) {
    throw new Error(`Broken: "${sentence}"${detail === undefined ? '' : `\n(${detail})`}`);
  }
}

/** What the manual promises about one job. Where it allows several results, the model goes on from the one it sees. */
export class ModeledJob {
  readonly facts: Facts = { phase: 'queued', value: {}, priority: 0, group: undefined, dueAt: 0 };
  readonly #promises = new Map<keyof Facts, { sentence: string; allowed: unknown[] }>();
  readonly id: string;
  readonly name: string;
  key: string | undefined;
  /** Its phase after the previous step. */
  seenPhase: Facts['phase'] | undefined;
  /** The last thing that has happened to it. */
  last: 'sent' | 'started' | 'postponed' | 'failed' | 'crashed' | 'revived' = 'sent';
  usedAttempts = 0;
  /** Its starts, except those that it has given back. */
  totalAttempts = 0;
  /** Its first send as it was first seen, on a clock that includes the skipped time. */
  firstSentAtMs: number | undefined;
  /** `retry` has brought it back after it had failed for good. */
  wasRevived = false;
  /** It was removed after it had failed for good. */
  wasDiscarded = false;
  /** What has left it to finish its attempt. */
  supersededBy: ModeledJob | 'a cancel' | undefined;
  /** The position of the latest send that stored or kept it. */
  sentAt = 0;
  /** A newer job with its key has been retried, so it starts before that one or not at all. */
  yieldsTo: { job: ModeledJob; starts: number } | undefined;
  starts = 0;
  /** The job whose outcome its waits get, if it ends as canceled because its key was sent again. */
  heir: ModeledJob | undefined;
  /** At a due time, its schedule had both an older run and a newer one. */
  isSurplus = false;
  /** After a crash, the phase that it enters instead of starting again, at the latest when a worker looks for it. */
  fate: 'canceled' | 'dead_lettered' | undefined;
  attempt: { receiptHandle: string; endsAt: Hours; limit: string; by: Receiver } | undefined;
  /** How many of its attempts in a row have timed out, and how many receives in a row have lost their response. */
  interruptions = 0;
  lostResponses = 0;
  /** Its latest attempt has timed out, and does not count. */
  isRepeated = false;
  debounce: { firstSentAt: Hours; maxDelay?: Hours | undefined } = { firstSentAt: 0 };
  /** When `finishWithin` begins to count. */
  lateFrom: Hours = 0;
  replacesFailure = false;
  /** What its handler has returned, if the job stores that. */
  result: unknown;
  hookRuns = { owed: 0, seen: 0 };

  constructor(id: string, name: string) {
    this.id = id;
    this.name = name;
  }

  get isWaiting(): boolean {
    return this.facts.phase === 'queued' || this.facts.phase === 'retrying';
  }

  get isRunning(): boolean {
    return this.facts.phase === 'running';
  }

  get isUnfinished(): boolean {
    return this.isWaiting || this.isRunning;
  }

  /** Records what a sentence allows, until another replaces it. The first choice stands until the job is seen. */
  promise(sentence: string, choices: Allowed): void {
    for (const [name, allowed] of Object.entries(choices)) {
      this.#promises.set(name as keyof Facts, { sentence, allowed });
      Object.assign(this.facts, { [name]: allowed[0] });
    }
  }

  /** A job that was moved by more than `finishWithin`, which is 90 minutes, has a new deadline. */
  inheritLateness(lateFrom: Hours, now: Hours): void {
    if (this.facts.dueAt <= now + 1.5) {
      this.lateFrom = Math.min(this.lateFrom, lateFrom);
      this.replacesFailure = true;
    }
  }

  sentenceOn(name: keyof Facts): string {
    return this.#promises.get(name)?.sentence ?? `Nothing was promised about ${name}`;
  }

  see(seen: Partial<Facts>, now: Hours): void {
    for (const name of Object.keys(seen) as (keyof Facts)[]) {
      // All due times in the past mean the same.
      const show = (value: unknown) =>
        String(name === 'dueAt' ? Math.max(Number(value), now) : JSON.stringify(value));
      const allowed = this.#promises.get(name)?.allowed.map(show) ?? [];
      const detail = `${name} of ${this} is ${show(seen[name])}, not ${allowed.join(' or ')}`;
      must(this.sentenceOn(name), allowed.includes(show(seen[name])), detail);
    }
    Object.assign(this.facts, seen);
  }

  toString(): string {
    return this.name;
  }
}
