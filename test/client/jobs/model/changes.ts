import { toSeconds } from './application.ts';
import { spacedKey, type Target } from './histories.ts';
import type { Model, Players } from './model.ts';
import { type ModeledJob, must } from './modeled-job.ts';

export const changes: Players<
  | 'cancelKey'
  | 'cancel'
  | 'retry'
  | 'discard'
  | 'pauseGroup'
  | 'resumeGroup'
  | 'pause'
  | 'resume'
  | 'clear'
> = {
  async cancelKey(model, { key }) {
    const sentence =
      'A cancel by key removes a waiting job, and a running one unless there is a limit per group';
    const unfinished = model.jobs.filter((job) => job.key === key && job.isUnfinished);
    const removed = unfinished.filter((job) => job.isWaiting || !model.hasGroupLimit);
    const result = await model.application.job.cancel({ key });
    // A job whose worker has crashed may already count as gone.
    const isRight = result ? removed.length > 0 : removed.every(({ fate }) => fate === 'canceled');
    must(sentence, isRight, `it returned ${result}`);
    for (const job of removed) {
      model.cancel(job, sentence);
    }
    for (const job of unfinished.filter(({ isRunning }) => isRunning)) {
      job.supersededBy = 'a cancel';
      job.heir = undefined;
    }
  },

  cancel: onTarget(async (model, job) => {
    const sentence = 'A cancel removes a waiting or running job, but none that has ended or failed';
    const result = await model.application.job.cancel(job.id);
    must(sentence, result === job.isUnfinished, `it returned ${result}`);
    if (result) {
      model.cancel(job, sentence);
    }
  }),

  retry: onTarget(async (model, job) => {
    const sentence = 'retry gives a failed job fresh attempts under the same ID, or ends a backoff';
    const { now } = model;
    const hasFailed = job.facts.phase === 'dead_lettered';
    const hasBackoff =
      job.isWaiting && job.last === 'failed' && job.facts.dueAt > now && !job.yieldsTo;
    const mayHaveBackoff = job.isWaiting && ['failed', 'postponed'].includes(job.last);
    const result = await model.application.job.retry(job.id);
    const rivals = model.jobs.filter(
      (other) => hasFailed && job.key !== undefined && other.key === job.key && other.isUnfinished,
    );
    if (rivals.some(({ sentAt }) => sentAt > job.sentAt)) {
      must('retry skips a job whose key has a newer unfinished one', !result, job);
      return;
    }
    for (const older of rivals) {
      older.supersededBy ??= job;
      if (older.isWaiting) {
        older.yieldsTo ??= { job, starts: job.starts };
        older.promise('An older job never starts after a newer one', {
          phase: [older.facts.phase, 'canceled'],
        });
        older.fate &&= 'canceled';
      }
    }
    const isRight = result ? hasFailed || mayHaveBackoff : !hasFailed && !hasBackoff;
    must(sentence, isRight, `it returned ${result}`);
    if (result) {
      job.promise(sentence, { dueAt: [now] });
    }
    if (hasFailed) {
      job.promise(sentence, { phase: ['queued'] });
      job.last = 'revived';
      job.wasRevived = true;
      job.isSurplus = false;
      job.usedAttempts = 0;
      job.interruptions = 0;
      job.lostResponses = 0;
      job.debounce = { firstSentAt: now };
      job.lateFrom = now;
      job.replacesFailure = false;
      job.hookRuns.owed = job.hookRuns.seen;
    }
  }),

  discard: onTarget(async (model, job) => {
    const sentence = 'discard removes a failed job, which then has the phase canceled';
    const result = await model.application.job.discard(job.id);
    must(sentence, result === (job.facts.phase === 'dead_lettered'), `it returned ${result}`);
    if (result) {
      model.cancel(job, sentence);
    }
  }),

  async pauseGroup({ application, pausedUntil, now, hasGroupLimit }, { group, hours }) {
    // Only the limit makes this key a group.
    if (group === spacedKey && !hasGroupLimit) {
      return;
    }
    await application.job.pauseGroup(group, { seconds: hours && toSeconds(hours) });
    const end = now + (hours ?? Number.POSITIVE_INFINITY);
    pausedUntil.set(group, Math.max(end, pausedUntil.get(group) ?? 0));
  },

  async resumeGroup(model, { group }) {
    const result = await model.application.job.resumeGroup(group);
    must('resumeGroup returns whether the group was paused', result === model.isPaused(group));
    model.pausedUntil.delete(group);
  },

  async pause(model) {
    const result = await model.application.job.pause();
    must('pause returns false if the job was already paused', result === !model.isJobPaused);
    model.isJobPaused = true;
  },

  async resume(model) {
    const result = await model.application.job.resume();
    must('resume returns whether the job was paused', result === model.isJobPaused);
    model.isJobPaused = false;
  },

  async clear(model, { phase }) {
    const sentence = 'clear removes the jobs in one phase, and returns how many';
    const removed = model.jobs.filter(({ facts }) => facts.phase === phase);
    const result = await model.application.job.clear({ phase });
    must(sentence, result === removed.length, `it returned ${result} for ${removed}`);
    for (const job of removed) {
      model.cancel(job, sentence);
    }
  },
};

function onTarget(play: (model: Model, job: ModeledJob) => Promise<void>) {
  return async (model: Model, { among, index }: Target): Promise<void> => {
    const jobs = model.jobs.filter(
      ({ facts }) => among === 'all' || facts.phase === 'dead_lettered',
    );
    const job = jobs.at(-1 - (index % jobs.length));
    if (job) {
      model.note(`picks ${job}`);
      await play(model, job);
    }
  };
}
