import { isDeepStrictEqual } from 'node:util';
import type { JobWaitError, ListedJob } from '../../../../src/client/index.ts';
import { lateAfter } from './application.ts';
import { type Step, spacedKey } from './histories.ts';
import { type Model, runsOf } from './model.ts';
import { type Facts, type ModeledJob, must } from './modeled-job.ts';

/** Compares what a user can see after a step with what the steps so far have promised. */
export async function checkInvariants(model: Model, [name, given]: Step): Promise<void> {
  await checkJobs(model);
  await checkTotals(model);
  await checkCounts(model);
  await checkKey(model, given);
  checkSchedules(model);
  checkHooks(model, name === 'work');
  // Reports rely on the samples of maintenance, which has just run.
  if (name === 'wait') {
    await checkAlerts(model);
  }
}

async function checkJobs(model: Model): Promise<void> {
  const { application, now } = model;
  const listed = await application.list();
  const unknown = listed.find(({ messageId }) => !model.find(messageId));
  must('Each send or due time adds at most one job', !unknown, unknown?.body);
  const ended: ModeledJob[] = [];
  for (const job of model.jobs) {
    const found = listed.find(({ messageId }) => messageId === job.id);
    if (found) {
      job.see(factsOf(found, now), now);
      must('list shows the key', found.key === job.key, job);
    } else if (job.seenPhase !== job.facts.phase || job.isUnfinished) {
      const { phase, result } = await application.job.status(job.id);
      job.see({ phase }, now);
      must('list yields the queued, running and retrying jobs', !job.isUnfinished, job);
      must('Only a job that is done has a result', isDeepStrictEqual(result, job.result), job);
      ended.push(job);
    }
    if (job.facts.phase === job.fate) {
      model.end(job, job.fate, job.sentenceOn('phase'));
    }
    job.seenPhase = job.facts.phase;
  }
  for (const job of ended) {
    await checkWait(model, job);
  }

  const members = model.jobs.filter((job) => job.isUnfinished && job.facts.group === spacedKey);
  if (members.length > 0) {
    const found = await application.list({ group: spacedKey });
    must("A job's methods find the group of a key", found.length === members.length, members);
  }
}

async function checkTotals(model: Model): Promise<void> {
  const { rows } = await model.application.database.pool.query(
    `select message_id, first_sent_at, total_attempts from trunkline.queue_messages
    union all select message_id, first_sent_at, total_attempts from trunkline.archive_timings`,
  );
  for (const row of rows) {
    const job = model.find(row.message_id);
    if (job) {
      const firstSentAtMs = row.first_sent_at.getTime() + model.now * 3_600_000;
      job.firstSentAtMs ??= firstSentAtMs;
      must(
        'The first send survives a failure and a retry',
        job.firstSentAtMs === firstSentAtMs,
        job,
      );
      must(
        'The total attempts survive a failure and a retry',
        row.total_attempts === job.totalAttempts,
        `${job} has ${row.total_attempts}, not ${job.totalAttempts}`,
      );
    }
  }
}

async function checkWait({ application }: Model, job: ModeledJob): Promise<void> {
  const ending = await application.job
    .wait(job.id, { timeoutMs: 0 })
    .catch((error: JobWaitError) => error.reason);
  let last = job;
  while (last.heir && (last.fate ?? last.facts.phase) === 'canceled') {
    last = last.heir;
  }
  const expected = {
    done: last.result ?? (application.setup.hasResult ? 'no_result' : undefined),
    dead_lettered: 'failed',
    canceled: last.wasDiscarded ? 'failed' : 'canceled',
  }[last.facts.phase as 'done'];
  must(
    'wait resolves with the result of a job that is done, or that of its heir, or says why there is none',
    isDeepStrictEqual(ending, last.isUnfinished ? 'timeout' : expected),
    `it gave ${JSON.stringify(ending)} for ${job}`,
  );
}

async function checkCounts({ application, jobs, isJobPaused }: Model): Promise<void> {
  const counts = await application.job.counts();
  const count = (...phases: Facts['phase'][]) =>
    jobs.filter(({ facts }) => phases.includes(facts.phase)).length;
  must(
    'The phases of counts are those of list',
    counts.queued === count('queued') &&
      counts.retrying === count('retrying') &&
      counts.running === count('running') &&
      counts.dead_lettered === count('dead_lettered') &&
      counts.isPaused === isJobPaused,
    JSON.stringify(counts),
  );
}

/** Checks the key of the latest step, if it has one. */
async function checkKey(
  { application, jobs }: Model,
  { key }: { key?: string } & object,
): Promise<void> {
  if (key !== undefined) {
    const unfinished = jobs.filter((job) => job.key === key && job.isUnfinished);
    const status = await application.job.statusOfKey(key);
    const found = unfinished.find(({ id }) => id === status?.messageId);
    must(
      'statusOfKey finds an unfinished job with that key, if there is one',
      found ? status?.phase === found.facts.phase : !status && unfinished.length === 0,
      `it found ${found} among ${unfinished}`,
    );
  }
}

function factsOf(job: ListedJob, now: number): Partial<Facts> {
  const { phase, value, messageGroupId, messageAttributes, retryAt, visibleAt } = job;
  const hoursLeft = Math.round(((retryAt ?? visibleAt).getTime() - Date.now()) / 3_600_000);
  return {
    phase,
    value,
    priority: Number(messageAttributes['Trunkline.Priority']?.stringValue ?? 0),
    // The manual does not say how a key is hashed, but no other group has such a long name.
    group: (messageGroupId?.length ?? 0) > spacedKey.length ? spacedKey : messageGroupId,
    ...(phase !== 'running' && { dueAt: now + hoursLeft }),
  };
}

function checkSchedules({ schedules }: Model): void {
  for (const schedule of schedules.values()) {
    // Nobody notices a crash before the next due time.
    const waiting = runsOf(schedule).filter(
      (run) => run.isWaiting && !(run.isSurplus && run.last === 'crashed'),
    );
    must('An outage leaves at most two runs waiting', waiting.length <= 2, waiting);
  }
}

function checkHooks({ application, jobs }: Model, hasWorked: boolean): void {
  for (const job of jobs) {
    const { hookRuns } = job;
    hookRuns.seen = application.hookCalls.filter((id) => id === job.id).length;
    must(
      'onFailed runs only for a job that has failed for good, and not if you retry the job first',
      hookRuns.seen <= hookRuns.owed,
      job,
    );
    if (hasWorked && application.setup.hasHook) {
      must('onFailed runs whenever a job is dead-lettered', hookRuns.seen === hookRuns.owed, job);
    }
  }
}

async function checkAlerts(model: Model): Promise<void> {
  const { application, jobs, now } = model;
  const alerts = await application.alerts();
  const reported = `it reports ${alerts.join(', ') || 'nothing'}`;
  const hasFailedJobs = jobs.some(({ facts }) => facts.phase === 'dead_lettered');
  must(
    'The alert reports jobs that have failed for good',
    alerts.includes('dead_letters') === hasFailedJobs,
    reported,
  );

  const hasProblem = alerts.some((name) => name !== 'dead_letters');
  const due = jobs.filter(
    (job) => job.isUnfinished && (job.last !== 'sent' || job.facts.dueAt <= now),
  );
  // Paused jobs make no queue late.
  const active = due.filter(
    ({ fate, facts }) => !fate && !model.isJobPaused && !model.isPaused(facts.group),
  );
  for (const job of active.filter(({ lateFrom }) => now >= lateFrom + lateAfter)) {
    const sentence = job.replacesFailure
      ? 'Sending the key of a failing job again does not reset its lateness'
      : 'The alert reports jobs that are still unfinished finishWithin after they were due';
    must(sentence, hasProblem, `${job} is late, but ${reported}`);
  }
  const schedules = [...model.schedules.values()];
  if (schedules.some(({ isFailing }) => isFailing)) {
    must('The alert reports schedules that cannot send', hasProblem, reported);
  } else if (due.length === 0 && !model.hasDeadLettered) {
    must('A healthy queue has no row', !hasProblem, reported);
  }
}
