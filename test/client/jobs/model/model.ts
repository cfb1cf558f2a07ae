import type { Application } from './application.ts';
import type { Hours, Placement, Steps } from './histories.ts';
import { ModeledJob } from './modeled-job.ts';

export interface ModeledSchedule extends Placement {
  /** The job's own `cron` has none. */
  key?: string;
  value: unknown;
  owner: 'the deployer' | 'a login' | 'dropped';
  /** It has come due without an owner. */
  isFailing?: boolean;
  runs: ModeledJob[];
}

/** Returns the unfinished runs, oldest first. One that `retry` has brought back is no longer the schedule's concern. */
export function runsOf({ runs }: ModeledSchedule): ModeledJob[] {
  return runs.filter((run) => run.isUnfinished && !run.wasRevived);
}

/** Each step calls the product, checks what the call returns, and records what the manual promises from then on. */
export type Players<Names extends keyof Steps> = {
  [Name in Names]: (model: Model, given: Steps[Name]) => Promise<void>;
};

/** What a user who has read the manual knows after the steps so far. */
export class Model {
  readonly application: Application;
  now: Hours = 0;
  readonly jobs: ModeledJob[] = [];
  /** By key, with the job's own `cron` under undefined. */
  readonly schedules = new Map<string | undefined, ModeledSchedule>();
  readonly pausedUntil = new Map<string | undefined, Hours>();
  isJobPaused = false;
  hasDeadLettered = false;
  /** The steps so far, and what came of them. */
  readonly log: string[] = [];

  constructor(application: Application) {
    this.application = application;
  }

  get hasGroupLimit(): boolean {
    return this.application.setup.limit === 'maxInFlightPerGroup';
  }

  find(id: string): ModeledJob | undefined {
    return this.jobs.find((job) => job.id === id);
  }

  add(id: string): ModeledJob {
    const job = new ModeledJob(id, `job ${this.jobs.length + 1}`);
    job.debounce.firstSentAt = this.now;
    job.lateFrom = this.now;
    this.jobs.push(job);
    this.note(`adds ${job}`);
    return job;
  }

  note(text: string): void {
    this.log.push(`    ${text}`);
  }

  isPaused(group: string | undefined): boolean {
    return (this.pausedUntil.get(group) ?? 0) > this.now;
  }

  /** Returns the running jobs beside which the present limit does not let this one start. */
  rivalsOf({ facts: { group } }: ModeledJob): ModeledJob[] {
    const running = this.jobs.filter((job) => job.isRunning);
    return this.application.setup.limit === 'maxInFlight'
      ? running
      : running.filter((job) => this.hasGroupLimit && group && job.facts.group === group);
  }

  /** Returns the waiting jobs that nothing holds back. */
  ready(): ModeledJob[] {
    return this.jobs.filter(
      (job) =>
        !this.isJobPaused &&
        job.isWaiting &&
        job.facts.dueAt <= this.now &&
        !this.isPaused(job.facts.group) &&
        this.rivalsOf(job).length === 0,
    );
  }

  cancel(job: ModeledJob, sentence: string): void {
    job.heir = undefined;
    job.wasDiscarded = job.facts.phase === 'dead_lettered';
    this.end(job, 'canceled', sentence);
  }

  end(job: ModeledJob, phase: 'done' | 'canceled' | 'dead_lettered', sentence: string): void {
    job.promise(sentence, { phase: [phase] });
    job.fate = undefined;
    this.hasDeadLettered ||= phase === 'dead_lettered';
    if (phase === 'dead_lettered' && this.application.setup.hasHook) {
      job.hookRuns.owed += 1;
    }
  }
}
