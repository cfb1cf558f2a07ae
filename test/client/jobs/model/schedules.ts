import { isDeepStrictEqual } from 'node:util';
import { cron } from './application.ts';
import { type Model, type ModeledSchedule, type Players, runsOf } from './model.ts';
import { type ModeledJob, must } from './modeled-job.ts';

const replacesRun =
  'While runs fail, the oldest keeps its retries, and each new run replaces the one before it';

export const schedules: Players<'schedule' | 'unschedule' | 'dropOwners' | 'comeDue' | 'deploy'> = {
  async schedule(model, { key, hasOwner, ...placement }) {
    const { application, log } = model;
    const value = log.length;
    const owner = hasOwner ? { owner: await application.createRole() } : {};
    await application.job.schedule(key, { cron, value, ...placement, ...owner });
    const { runs = [], isFailing } = model.schedules.get(key) ?? {};
    model.schedules.set(key, {
      key,
      value,
      runs,
      ...placement,
      owner: hasOwner ? 'a login' : 'the deployer',
    });
    // A repaired schedule may send the run that it has missed, so the model lets it come due at once.
    if (isFailing) {
      await schedules.comeDue(model, {});
    }
  },

  async unschedule({ application, schedules }, { key }) {
    const result = await application.job.unschedule(key);
    must('unschedule returns whether there was such a schedule', result === schedules.delete(key));
  },

  async dropOwners({ application, schedules }) {
    await application.dropRoles();
    for (const schedule of schedules.values()) {
      if (schedule.owner === 'a login') {
        schedule.owner = 'dropped';
      }
    }
  },

  async comeDue(model) {
    await model.application.makeSchedulesDue();
    const listed = await model.application.list();
    for (const schedule of model.schedules.values()) {
      const sent = listed.filter(
        ({ messageId, value }) =>
          !model.find(messageId) && isDeepStrictEqual(value, schedule.value),
      );
      recordDueTime(model, schedule, sent[0]?.messageId);
    }
  },

  async deploy({ application, schedules }, change) {
    await application.deploy({ ...application.setup, ...change });
    if (!application.setup.hasCron) {
      schedules.delete(undefined);
    } else if (!schedules.has(undefined)) {
      schedules.set(undefined, { value: {}, owner: 'the deployer', runs: [] });
    }
  },
};

function recordDueTime(model: Model, schedule: ModeledSchedule, sentId: string | undefined): void {
  if (schedule.owner === 'dropped') {
    must('A schedule sends with the privileges of its owner', sentId === undefined);
    schedule.isFailing = true;
    return;
  }
  if (sentId === undefined) {
    // A postponed run counts as waiting, and so does a failed one that can start at once.
    const hasNext = schedule.runs.some(
      (run) =>
        run.isWaiting && !run.fate && (run.last !== 'failed' || run.facts.dueAt <= model.now),
    );
    must('A schedule sends a run at each due time, even after failures', hasNext);
  } else {
    const unstarted = runsOf(schedule).find(({ last }) => last === 'sent');
    must('A schedule skips a run if the previous one has not started', !unstarted, unstarted);
    schedule.runs.push(addRun(model, schedule, sentId));
  }
  for (const run of runsOf(schedule).slice(1, -1)) {
    run.isSurplus = true;
    if (run.isWaiting) {
      model.end(run, 'canceled', replacesRun);
    }
  }
}

function addRun(model: Model, schedule: ModeledSchedule, id: string): ModeledJob {
  const { key = model.application.job.name, value, priority = 0, messageGroupId } = schedule;
  const run = model.add(id);
  run.promise("A run has its schedule's value, priority and group", {
    phase: ['queued'],
    value: [value],
    dueAt: [model.now],
    priority: [priority],
    group: [messageGroupId],
  });
  if (messageGroupId === undefined) {
    run.promise("Under maxInFlightPerGroup, a schedule's key is the group of its next run", {
      group: [model.hasGroupLimit ? key : undefined],
    });
  }
  return run;
}
