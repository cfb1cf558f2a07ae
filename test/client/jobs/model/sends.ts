import { toSeconds } from './application.ts';
import type { Steps, Timing } from './histories.ts';
import type { Model, Players } from './model.ts';
import { type ModeledJob, must } from './modeled-job.ts';

const replaces =
  'If a job with that key is waiting to start or to be retried, a send replaces it, so the latest value and due time win';

export const sends: Players<'send' | 'sendKey' | 'sendKeyEightTimes' | 'keepKey' | 'sendEach'> = {
  async send(model, { delay, ...placement }) {
    const value = model.log.length;
    const options = { ...placement, ...toOptions({ delay }) };
    const id = await model.application.job.send(value, options);
    recordSend(model, id, value, { ...placement, ...(delay && { delay }) });
  },

  async sendKey(model, given) {
    const value = model.log.length;
    const { sendIn, delay, maxDelay, ...rest } = given;
    const id = await model.application.job.send(value, { ...rest, ...toOptions(given) });
    recordKeyedSend(model, id, value, given);
  },

  async sendKeyEightTimes(model, { key }) {
    const value = model.log.length;
    const sent = Array.from({ length: 8 }, () => model.application.job.send(value, { key }));
    const ids = [...new Set(await Promise.all(sent))];
    must('Requests that send one key at once leave one job', ids.length === 1);
    recordKeyedSend(model, ids[0] as string, value, { key });
  },

  async keepKey(model, given) {
    const sentence = 'keep leaves alone a job that is waiting to start or to be retried';
    const value = model.log.length;
    const { sendIn, delay, maxDelay, ...rest } = given;
    const options = { ...rest, ...toOptions(given), onConflict: 'keep' } as const;
    const id = await model.application.job.send(value, options);
    const ofKey = model.jobs.filter((job) => job.key === given.key);
    // A job whose worker has crashed may have no retry to wait for.
    const waiting = ofKey.filter(
      (job) => job.isWaiting && !job.fate && !job.isRepeated && !job.yieldsTo,
    );
    const kept = waiting.find((job) => job.id === id);
    if (kept === undefined) {
      must(sentence, waiting.length === 0, waiting);
      recordKeyedSend(model, id, value, given, true);
    } else if (kept.last === 'sent' || kept.last === 'revived') {
      kept.sentAt = model.log.length;
      supersedeOthers(model, kept, ofKey, true);
    }
  },

  async sendEach(model, { keys }) {
    const value = model.log.length;
    const entries = [{ value }, ...keys.map((key) => ({ value, key }))];
    const [plainId, ...ids] = await model.application.job.sendEach(entries);
    recordSend(model, plainId as string, value, {});
    for (const [index, key] of keys.entries()) {
      recordKeyedSend(model, ids[index] as string, value, { key });
    }
  },
};

function recordSend(model: Model, id: string, value: number, given: Steps['send']): void {
  const job = model.add(id);
  job.promise('A send adds a job', {
    phase: ['queued'],
    value: [value],
    priority: [given.priority ?? 0],
    group: [given.messageGroupId],
    dueAt: [model.now + (given.delay ?? 0)],
  });
  job.lateFrom = job.facts.dueAt;
}

function toOptions({ sendIn, delay, maxDelay }: { [Name in keyof Timing]: number | undefined }) {
  return {
    ...(sendIn && { sendAt: new Date(Date.now() + toSeconds(sendIn) * 1_000) }),
    ...(delay && { delaySeconds: toSeconds(delay) }),
    ...(maxDelay && { maxDelaySeconds: toSeconds(maxDelay) }),
  };
}

function recordKeyedSend(
  model: Model,
  id: string,
  value: number,
  given: Steps['sendKey'],
  keeps = false,
): void {
  const ofKey = model.jobs.filter((job) => job.key === given.key);
  // More than one waits after a `retry` of an older job, or after a crash.
  const waiting = ofKey.filter((job) => job.isWaiting);
  const kept = model.find(id);
  if (kept) {
    const isUnstarted = waiting.includes(kept) && kept.usedAttempts === 0;
    must('A replacement for a job that has started has a new ID', isUnstarted, kept);
  } else {
    const unstarted = waiting.find(({ last }) => last === 'sent');
    must('A job that has not started keeps its ID', !unstarted, unstarted);
  }
  const job = kept ?? model.add(id);
  const unfinished = ofKey.filter((other) => other.isUnfinished);
  promisePlacement(model, job, unfinished, given);
  promiseDueTime(model, job, given);
  recordLateness(model, job, waiting);
  job.promise(replaces, { phase: ['queued'], value: [value] });
  job.key = given.key;
  job.last = 'sent';
  job.sentAt = model.log.length;
  supersedeOthers(model, job, ofKey, keeps);
}

function supersedeOthers(model: Model, job: ModeledJob, ofKey: ModeledJob[], keeps: boolean): void {
  for (const other of ofKey.filter((other) => other !== job)) {
    const hasStarted = other.last !== 'sent' && other.last !== 'revived';
    if (other.isUnfinished && !other.supersededBy && (keeps || !hasStarted)) {
      other.heir = job;
    }
    if (other.isWaiting) {
      model.end(other, 'canceled', replaces);
    } else if (other.isRunning) {
      other.supersededBy = other.supersededBy === 'a cancel' ? 'a cancel' : job;
    }
  }
}

function promisePlacement(
  model: Model,
  job: ModeledJob,
  unfinished: ModeledJob[],
  { key, priority, messageGroupId }: Steps['sendKey'],
): void {
  const earlier = unfinished.map(({ facts }) => ({ ...facts }));
  const defaultGroup = model.hasGroupLimit ? key : undefined;
  // A job whose worker has crashed, or that was only left to finish, may already count as gone.
  const replacesNone = unfinished.every(({ fate, supersededBy }) => fate ?? supersededBy);
  const sources = [...earlier, ...(replacesNone ? [{ priority: 0, group: undefined }] : [])];
  job.promise('The job keeps its priority and messageGroupId, unless the send names others', {
    priority: sources.map((source) => source.priority),
    group: sources.map(({ group }) => group),
  });
  if (defaultGroup && sources.some(({ group }) => !group)) {
    job.promise('Under maxInFlightPerGroup, the key is the default messageGroupId', {
      group: sources.map(({ group }) => group ?? defaultGroup),
    });
  }
  job.promise('A send sets the priority and the group that it names', {
    ...(priority !== undefined && { priority: [priority] }),
    ...(messageGroupId !== undefined && { group: [messageGroupId] }),
  });
}

function promiseDueTime({ now }: Model, job: ModeledJob, { sendIn, delay, maxDelay }: Timing) {
  const { debounce } = job;
  if (sendIn !== undefined) {
    debounce.maxDelay = undefined;
    job.promise(
      'A sendAt without maxDelaySeconds moves a job, and ends the cap of an earlier debounce',
      { dueAt: [now + sendIn] },
    );
    return;
  }
  debounce.maxDelay = maxDelay ?? debounce.maxDelay;
  const cap = debounce.firstSentAt + (debounce.maxDelay ?? Number.POSITIVE_INFINITY);
  job.promise('A job runs after its quiet seconds, but within maxDelaySeconds of its first send', {
    dueAt: [Math.min(now + (delay ?? 0), cap)],
  });
}

function recordLateness({ now }: Model, job: ModeledJob, waiting: ModeledJob[]): void {
  const inherited = waiting
    .filter((each) => !each.yieldsTo)
    .filter((each) => (each.usedAttempts > 0 || each.replacesFailure) && each.fate !== 'canceled')
    .map(({ lateFrom }) => lateFrom);
  job.lateFrom = Math.max(job.facts.dueAt, now);
  job.replacesFailure = false;
  for (const lateFrom of inherited) {
    job.inheritLateness(lateFrom, now);
  }
}
