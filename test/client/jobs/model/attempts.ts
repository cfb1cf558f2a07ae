import { backoff, toSeconds } from './application.ts';
import type { Outcome } from './histories.ts';
import type { Model, Players } from './model.ts';
import { type ModeledJob, must } from './modeled-job.ts';

const isNotRetried =
  'If a send or a cancel lets a job finish its attempt, and it throws or its worker dies, it ends as canceled';
const isRepeated =
  'A last attempt is repeated if it never started, or if it is one of several and did not run alone';
const lastAttempt = 'After its last attempt, a job fails for good';

export const attempts: Players<'work' | 'start' | 'finish' | 'wait'> = {
  async work(model, { outcome }) {
    for (const id of await model.application.drain(outcome)) {
      const job = recordStart(model, id);
      recordOutcome(model, job, outcome);
      if (outcome === 'succeed' && model.application.setup.hasResult) {
        job.result = { value: job.facts.value };
      }
    }
    for (const job of model.ready()) {
      const fate = job.fate ?? (job.yieldsTo && 'canceled');
      must(job.sentenceOn('dueAt'), fate !== undefined, `${job} is due, but has not run`);
      model.end(job, fate, job.sentenceOn('phase'));
    }
  },

  async start(model, { timeout, by: wanted }) {
    const { application } = model;
    for (const { message, by } of await application.start(wanted, toSeconds(timeout))) {
      const { messageId, receiptHandle } = message;
      const job = recordStart(model, messageId);
      job.attempt = {
        receiptHandle,
        endsAt: model.now + timeout,
        limit: application.setup.limit,
        by,
      };
    }
  },

  async finish(model, { index, outcome }) {
    const running = model.jobs.filter(
      (job) => job.isRunning && job.attempt?.by !== 'a worker that loses the response',
    );
    const job = running[index % running.length];
    if (job?.attempt) {
      model.note(`ends the attempt of ${job}`);
      await model.application.settle(job.attempt.receiptHandle, outcome);
      recordOutcome(model, job, outcome);
    }
  },

  async wait(model, { hours }) {
    const { database } = model.application;
    await database.advanceTime(hours * 3_600);
    await database.trunkline.runMaintenance();
    model.now += hours;
    for (const job of model.jobs) {
      if (job.isRunning && job.attempt && job.attempt.endsAt <= model.now) {
        recordCrash(model, job);
      }
    }
  },
};

function recordStart(model: Model, id: string): ModeledJob {
  const job = model.find(id);
  must('Only a job that was sent runs', job !== undefined);
  model.note(`starts ${job}`);
  must(job.sentenceOn('phase'), job.isWaiting && !job.fate, `${job} has started`);
  must(job.sentenceOn('dueAt'), job.facts.dueAt <= model.now, `${job} has started early`);
  const isOvertaken = job.yieldsTo && job.yieldsTo.job.starts > job.yieldsTo.starts;
  must('An older job never starts after a newer one', !isOvertaken, job);
  job.starts += 1;
  must('pauseGroup holds back the jobs of its group', !model.isPaused(job.facts.group), job);
  must('pause keeps all workers from starting the job', !model.isJobPaused, job);
  // A new limit per group does not count the jobs that were already running.
  const { limit } = model.application.setup;
  const rival = model
    .rivalsOf(job)
    .find(({ attempt }) => limit === 'maxInFlight' || attempt?.limit === limit);
  must(`With ${limit}: 1, no job starts beside another`, !rival, `${job} beside ${rival}`);
  job.promise('A job that is running finishes its attempt', { phase: ['running'] });
  job.last = 'started';
  job.totalAttempts += Number(!job.isRepeated);
  job.usedAttempts -= Number(job.isRepeated);
  job.isRepeated = false;
  return job;
}

function recordOutcome(model: Model, job: ModeledJob, outcome: Outcome): void {
  const dueAt = [model.now + backoff];
  const orCanceled = job.isSurplus ? (['canceled'] as const) : [];
  job.totalAttempts -= Number(outcome === 'postpone');
  job.interruptions = 0;
  job.lostResponses = 0;
  if (outcome === 'succeed') {
    model.end(job, 'done', 'A job is done when its handler returns');
  } else if (job.supersededBy) {
    model.end(job, 'canceled', isNotRetried);
    if (job.supersededBy !== 'a cancel' && outcome !== 'postpone') {
      job.supersededBy.inheritLateness(job.lateFrom, model.now);
    }
  } else if (outcome === 'give up') {
    model.end(job, 'dead_lettered', 'DeadLetterError fails a job for good at once');
  } else if (outcome === 'postpone') {
    job.last = 'postponed';
    job.promise('RetryLaterError postpones the job without using an attempt', {
      phase: ['queued', 'retrying', ...orCanceled],
      dueAt,
    });
  } else if (useAttempt(model, job, 'failed')) {
    job.promise('When a handler throws, its job is retried', {
      phase: ['retrying', ...orCanceled],
      dueAt,
    });
  } else {
    model.end(job, 'dead_lettered', lastAttempt);
  }
}

function recordCrash(model: Model, job: ModeledJob): void {
  model.note(`the worker of ${job} has crashed`);
  const isLast = !useAttempt(model, job, 'crashed');
  const isLost = job.attempt?.by === 'a worker that loses the response';
  job.lostResponses = isLost ? job.lostResponses + 1 : 0;
  job.isRepeated = isLost
    ? job.lostResponses <= 5
    : isLast &&
      job.attempt?.by === 'a worker' &&
      model.application.setup.attempts > 1 &&
      job.interruptions < 2;
  job.interruptions += Number(!isLost);
  const hasAttempts = !isLast || job.isRepeated;
  job.promise(job.isRepeated ? isRepeated : 'A job runs again after a crash', {
    phase: ['retrying'],
    dueAt: [model.now],
  });
  if (job.supersededBy || !hasAttempts) {
    job.fate = job.supersededBy ? 'canceled' : 'dead_lettered';
    job.promise(job.supersededBy ? isNotRetried : lastAttempt, { phase: ['retrying', job.fate] });
  }
}

/** Returns whether the job has any left. */
function useAttempt(model: Model, job: ModeledJob, cause: 'failed' | 'crashed'): boolean {
  job.last = cause;
  job.usedAttempts += 1;
  return job.usedAttempts < model.application.setup.attempts;
}
