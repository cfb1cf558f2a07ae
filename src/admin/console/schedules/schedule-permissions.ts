import type { Access, Resource } from '../../../access/access.ts';
import type { Databases } from '../../../engine/routing/databases.ts';
import { Topics } from '../../../engine/topics/topics.ts';
import { isAllowed } from '../console-app.ts';
import { type ScheduleTarget, type ScheduleTask, scheduleTasks } from './schedule-shapes.ts';

/** Policies have no actions for schedules, so those of the target apply. */
const actions = {
  queue: { change: 'SetQueueAttributes', send: 'SendMessage', read: 'ReceiveMessage' },
  topic: { change: 'sns:SetTopicAttributes', send: 'sns:Publish', read: 'sns:Subscribe' },
};

const needs: Record<ScheduleTask | 'create', (keyof typeof actions.queue)[]> = {
  pause: ['change'],
  resume: ['change', 'send'],
  send: ['change', 'send'],
  delete: ['change'],
  create: ['change', 'send'],
  // The form shows the message, and a new target would reveal it too.
  edit: ['change', 'send', 'read'],
};

function actionsFor(task: keyof typeof needs, { queueName }: ScheduleTarget): string[] {
  return needs[task].map((need) => actions[queueName === null ? 'topic' : 'queue'][need]);
}

export function allowedTasks(
  access: Access,
  target: ScheduleTarget,
  resource: Resource,
): ScheduleTask[] {
  const allowed = actionsFor('edit', target).filter((action) =>
    isAllowed(access, action, resource),
  );
  return scheduleTasks.filter((task) =>
    actionsFor(task, target).every((action) => allowed.includes(action)),
  );
}

/** @throws {SqsError} AccessDenied */
export async function authorizeTask(
  databases: Databases,
  access: Access,
  task: keyof typeof needs,
  target: ScheduleTarget,
): Promise<void> {
  const address = { accountId: access.accountId, name: target.queueName ?? target.topicName ?? '' };
  const found = await (target.queueName === null
    ? new Topics(databases).find(address)
    : databases.findQueue(address));
  for (const action of actionsFor(task, target)) {
    // A schedule outlives its target, which then has neither a policy nor tags.
    access.require(action, found ?? address);
  }
}
