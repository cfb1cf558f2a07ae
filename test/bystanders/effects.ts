import { account, type Kind, role, type Target } from './fixture.ts';

/**
 * Returns the paths, within the target's account, at or below which a call must change something. It may change nothing
 * else. `changes.ts` gives each row its path.
 */
type Effect = (target: Target) => string[];

const inQueue =
  (...paths: string[]): Effect =>
  ({ queue }) =>
    paths.map((path) => `queues/${queue}/${path}`);

const both =
  (first: Effect, second: Effect): Effect =>
  (target) => [...first(target), ...second(target)];

const removed = (...bodies: string[]): Effect =>
  inQueue(...bodies.flatMap((body) => [`groups/${body}`, `archive/${body}`]));

const deadLettered = (body: string): Effect =>
  both(inQueue(`groups/${body}`), ({ dead }) => [`queues/${dead}/groups/${body}`]);

/** Calls that do the same by different routes share an effect. */
export const effects = {
  createQueue: ({ unused }) => [`queues/${unused}/settings`],
  changeQueue: inQueue('settings'),
  resumeQueue: ({ paused }) => [`queues/${paused}/settings`],
  emptyQueue: ({ queue }) => [`queues/${queue}`],
  pauseGroup: inQueue('groups/visible/pause'),
  resumeGroup: inQueue('groups/paused/pause'),

  send: inQueue('groups/new/1'),
  sendTwo: inQueue('groups/new/1', 'groups/new/2'),
  sendKeyed: inQueue('groups/keyed/3'),
  replaceKeyed: inQueue('groups/keyed/1'),
  cancelKeyed: removed('keyed/1'),
  receive: inQueue('groups/visible/1'),
  repeatReceive: inQueue('groups/held', 'groups/held2'),
  changeHeld: inQueue('groups/held/1'),
  changeTwoHeld: inQueue('groups/held/1', 'groups/held/2'),
  deleteHeld: removed('held/1'),
  deleteTwoHeld: removed('held/1', 'held/2'),
  deadLetterHeld: deadLettered('held/1'),
  expedite: inQueue('groups/retrying/1'),
  discard: removed('retrying/1'),
  erase: inQueue('groups/retrying/1'),
  deadLetterRetrying: deadLettered('retrying/1'),
  redrive: deadLettered('dead/1'),
  replay: inQueue('groups/archived/1'),

  startTask: ({ dead }) => [`queues/${dead}/tasks/RUNNING`],
  cancelTask: ({ moving }) => [`queues/${moving}/tasks`],

  createTopic: ({ unused }) => [`topics/${unused}/settings`],
  changeTopic: ({ queue }) => [`topics/${queue}/settings`],
  deleteTopic: ({ queue }) => [`topics/${queue}/settings`, `topics/${queue}/subscriptions`],
  subscribe: ({ queue, paused }) => [`topics/${queue}/subscriptions/${account}/${paused}`],
  changeSubscription: ({ queue }) => [`topics/${queue}/subscriptions/${account}/${queue}`],

  createSchedule: ({ unused }) => [`schedules/${unused}`],
  changeSchedule: ({ queue }) => [`schedules/${queue}`],
  resumeSchedule: ({ paused }) => [`schedules/${paused}`],
  sendSchedule: ({ queue }) => [`schedules/${queue}`, `queues/${queue}/groups/new/1`],

  changeQueueGrant: ({ queue }) => [`queue_grants/${role}/${queue}`],
  changeTopicGrant: ({ queue }) => [`topic_grants/${role}/${queue}`],

  maintain: ({ paused, moving }) => [
    'schedules/due',
    `queues/${paused}/groups/scheduled/1`,
    `queues/${paused}/groups/expiring/1`,
    `queues/${paused}/groups/moving/1`,
    `queues/${moving}/groups/moving/1`,
    `queues/${moving}/tasks`,
  ],
} satisfies Record<string, Effect>;

export type Input = (target: Target) => Record<string, unknown>;

/** A row of a table of calls. A call that works in several ways has several rows. */
export type Call = [
  name: string,
  effect: keyof typeof effects,
  input: Input,
  onlyFor?: readonly Kind[],
];

/** Returns a function that adds further arguments to those that name a target. */
export function naming(address: Input): (more?: object) => Input {
  return (more) => (target) => ({ ...address(target), ...more });
}
