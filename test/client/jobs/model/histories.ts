import * as fc from 'fast-check';

/** All times in a history are whole hours, so the seconds that a busy machine adds change nothing. */
export type Hours = number;

/** This key is no valid group ID. */
export const spacedKey = 'Acme Ltd';

export type Outcome = 'succeed' | 'throw' | 'postpone' | 'give up';

export type Receiver = 'a worker' | 'a worker that loses the response' | 'an SQL client';

/** What a deploy can change in the job's definition. */
export interface Release {
  limit: 'none' | 'maxInFlight' | 'maxInFlightPerGroup';
  hasCron: boolean;
  hasHook: boolean;
}

export interface Setup extends Release {
  attempts: number;
  isTransactional: boolean;
  hasResult: boolean;
}

export interface Placement {
  priority?: 0 | 1 | 2;
  messageGroupId?: string;
}

export interface Timing {
  sendIn?: Hours;
  delay?: Hours;
  maxDelay?: Hours;
}

/** Picks one of the jobs that have failed for good, or one of all. The latest is 0. */
export interface Target {
  among: 'failed' | 'all';
  index: number;
}

/** The arguments of each step. */
export interface Steps {
  send: Placement & Pick<Timing, 'delay'>;
  sendKey: { key: string } & Placement & Timing;
  sendKeyEightTimes: { key: string };
  keepKey: { key: string } & Placement & Timing;
  /** Sends each key, and one job without a key, in one call. */
  sendEach: { keys: string[] };
  cancelKey: { key: string };
  cancel: Target;
  retry: Target;
  discard: Target;
  /** A worker runs everything that is due. */
  work: { outcome: Outcome };
  /** Somebody starts a job, and has crashed unless a `finish` follows within the timeout. */
  start: { timeout: Hours; by: Receiver };
  finish: { index: number; outcome: Outcome };
  wait: { hours: Hours };
  pauseGroup: { group: string; hours?: Hours };
  resumeGroup: { group: string };
  pause: object;
  resume: object;
  clear: { phase: 'queued' | 'retrying' | 'dead_lettered' };
  schedule: { key: string; hasOwner: boolean } & Placement;
  unschedule: { key: string };
  dropOwners: object;
  comeDue: object;
  deploy: Partial<Release>;
}

export type Step = { [Name in keyof Steps]: [Name, Steps[Name]] }[keyof Steps];

export interface History {
  setup: Setup;
  steps: Step[];
}

const key = fc.constantFrom('a', spacedKey);
const group = fc.constantFrom('a', spacedKey, 'tenant');
const outcome = fc.constantFrom<Outcome>('succeed', 'throw', 'throw', 'postpone', 'give up');
const limit = fc.constantFrom('none', 'maxInFlight', 'maxInFlightPerGroup', 'maxInFlightPerGroup');
const receiver = fc.constantFrom<Receiver>(
  'a worker',
  'a worker',
  'a worker that loses the response',
  'an SQL client',
);
const debounce = { delay: 2, maxDelay: 3 };
const timing = fc.constantFrom<Timing>(
  ...[{}, {}, { delay: 2 }, debounce, { delay: 2, maxDelay: 1 }, { sendIn: -1 }, { sendIn: 5 }],
);
const placement = fc.constantFrom<Placement>(
  ...[{}, {}, {}, { messageGroupId: 'tenant' }],
  ...([{ priority: 0 }, { priority: 2 }, { priority: 1, messageGroupId: 'tenant' }] as const),
);
const target = (...among: Target['among'][]) =>
  fc.record({ among: fc.constantFrom(...among), index: fc.nat(2) });
const merged = <First, Second>(first: fc.Arbitrary<First>, second: fc.Arbitrary<Second>) =>
  fc.tuple(first, second).map(([one, other]) => ({ ...one, ...other }));

/** The random arguments of each step, and how often it occurs by chance. Waits and deploys are the slow ones. */
const chances: { [Name in keyof Steps]: [weight: number, fc.Arbitrary<Steps[Name]>] } = {
  send: [2, merged(placement, fc.constantFrom({}, { delay: 1 }))],
  sendKey: [8, merged(fc.record({ key }), merged(placement, timing))],
  sendKeyEightTimes: [1, fc.record({ key })],
  keepKey: [4, merged(fc.record({ key }), merged(placement, timing))],
  sendEach: [1, fc.record({ keys: fc.uniqueArray(key, { minLength: 1 }) })],
  cancelKey: [2, fc.record({ key })],
  cancel: [2, target('all')],
  retry: [3, target('failed', 'failed', 'all')],
  discard: [1, target('failed', 'failed', 'all')],
  work: [4, fc.record({ outcome })],
  start: [7, fc.record({ timeout: fc.constantFrom(1, 1, 3), by: receiver })],
  finish: [5, fc.record({ index: fc.nat(1), outcome })],
  wait: [3, fc.record({ hours: fc.constantFrom(1, 2) })],
  pauseGroup: [2, fc.record({ group, hours: fc.constant(2) }, { requiredKeys: ['group'] })],
  resumeGroup: [2, fc.record({ group })],
  pause: [1, fc.constant({})],
  resume: [3, fc.constant({})],
  clear: [2, fc.record({ phase: fc.constantFrom('queued', 'retrying', 'dead_lettered') })],
  schedule: [2, merged(fc.record({ key, hasOwner: fc.boolean() }), placement)],
  unschedule: [1, fc.record({ key })],
  dropOwners: [1, fc.constant({})],
  comeDue: [3, fc.constant({})],
  deploy: [
    1,
    fc.oneof(
      fc.record({ limit }),
      fc.record({ hasCron: fc.boolean() }),
      fc.record({ hasHook: fc.boolean() }),
    ),
  ],
};

/** A step whose other arguments are random. */
function step<Name extends keyof Steps>(name: Name, fixed?: Partial<Steps[Name]>) {
  return chances[name][1].map((chosen) => [[name, { ...chosen, ...fixed }] as Step]);
}

const nothing = fc.constant<Step[]>([]);
const exactly = (...given: Step) => fc.constant<Step[]>([given]);
const maybe = (steps: fc.Arbitrary<Step[]>) => fc.oneof(steps, nothing);
const anyStep = fc.oneof(
  ...Object.entries(chances).map(([name, [weight]]) => ({
    weight,
    arbitrary: step(name as keyof Steps),
  })),
);

/** Most faults need several steps in a certain order, which chance alone rarely finds. A history repeats such a plot. */
interface Story {
  setup?: Partial<Setup>;
  rounds: number;
  plot(key: string): fc.Arbitrary<Step[]>[];
}

const sendNow = (key: string) =>
  placement.map((placed): Step[] => [['sendKey', { key, ...placed }]]);
const sendOrCancel = (key: string) => fc.oneof(sendNow(key), step('cancelKey', { key }));

export const stories: Record<string, Story> = {
  'a key that is sent again': {
    rounds: 3,
    plot: (key) => [
      step('sendKey', { key }),
      maybe(exactly('sendKey', { key, ...debounce })),
      maybe(step('wait')),
      fc.oneof(step('sendKey', { key }), exactly('sendKey', { key, sendIn: 5 })),
      step('sendKey', { key }),
      maybe(step('cancelKey', { key })),
      step('sendKeyEightTimes', { key }),
      step('work'),
    ],
  },
  'a crash': {
    rounds: 3,
    plot: (key) => [
      sendNow(key),
      step('start', { timeout: 1 }),
      maybe(sendOrCancel(key)),
      step('wait'),
      maybe(sendOrCancel(key)),
      step('work'),
    ],
  },
  'crashes in a row': {
    setup: { limit: 'none', hasCron: false },
    rounds: 1,
    plot: (key) => [
      sendNow(key),
      ...[1, 2, 3, 4].flatMap(() => [
        fc.oneof(step('start', { timeout: 1, by: 'a worker' }), step('start', { timeout: 1 })),
        step('wait', { hours: 1 }),
      ]),
      step('work'),
    ],
  },
  'a key that keeps failing': {
    setup: { attempts: 5 },
    rounds: 4,
    plot: (key) => [
      sendNow(key),
      maybe(sendNow(key)),
      step('work', { outcome: 'throw' }),
      step('wait', { hours: 1 }),
    ],
  },
  'the failures of a key that are retried': {
    setup: { attempts: 2 },
    rounds: 2,
    plot: (key) => [
      ...[1, 2].flatMap(() => [sendNow(key), step('work', { outcome: 'give up' })]),
      step('retry', { among: 'failed' }),
      fc.oneof(step('start'), step('work', { outcome: 'throw' }), nothing),
      step('retry', { among: 'failed' }),
      fc.oneof(step('wait'), step('finish'), sendOrCancel(key)),
      step('work'),
    ],
  },
  'a key that is kept': {
    setup: { attempts: 3 },
    rounds: 3,
    plot: (key) => [
      sendNow(key),
      step('keepKey', { key }),
      step('start', { timeout: 1 }),
      fc.oneof(step('finish'), step('wait'), nothing),
      step('keepKey', { key }),
      fc.oneof(step('clear'), step('pause'), step('sendEach')),
      step('work'),
      step('resume'),
    ],
  },
  'a schedule during an outage': {
    setup: { hasCron: true, attempts: 3 },
    rounds: 6,
    plot: () => [
      step('comeDue'),
      fc.oneof(
        { weight: 4, arbitrary: step('work', { outcome: 'throw' }) },
        { weight: 1, arbitrary: step('work', { outcome: 'postpone' }) },
        { weight: 1, arbitrary: step('start') },
      ),
      maybe(fc.oneof(step('wait'), step('finish'))),
    ],
  },
  'slow runs of a schedule': {
    setup: { hasCron: true, limit: 'none' },
    rounds: 5,
    plot: () => [
      step('comeDue'),
      step('start'),
      maybe(step('finish', { index: 0, outcome: 'throw' })),
    ],
  },
  "a tenant's schedule": {
    setup: { limit: 'none' },
    rounds: 2,
    plot: (key) => [
      step('schedule', { key }),
      exactly('deploy', { limit: 'maxInFlightPerGroup' }),
      step('comeDue'),
      step('start'),
      step('comeDue'),
      step('pauseGroup'),
      step('work', { outcome: 'succeed' }),
      step('finish'),
      step('resumeGroup'),
      step('dropOwners'),
      step('comeDue'),
      step('wait', { hours: 1 }),
    ],
  },
  'a rollback that removes onFailed': {
    setup: { hasHook: true },
    rounds: 1,
    plot: (key) => [
      sendNow(key),
      step('send', { delay: 0 }),
      step('start'),
      step('finish', { outcome: 'give up' }),
      step('start'),
      step('finish', { outcome: 'give up' }),
      exactly('deploy', { hasHook: false }),
      step('retry', { among: 'failed' }),
      maybe(step('discard')),
      maybe(step('work')),
      exactly('deploy', { hasHook: true }),
      step('work'),
    ],
  },
  'steps in any order': { rounds: 50, plot: () => [anyStep] },
};

export function histories({ setup, rounds, plot }: Story): fc.Arbitrary<History> {
  const anySetup = fc.record({
    limit,
    hasCron: fc.boolean(),
    hasHook: fc.boolean(),
    attempts: fc.constantFrom(1, 2, 3),
    isTransactional: fc.boolean(),
    hasResult: fc.boolean(),
  });
  const interruption = fc.oneof({ weight: 5, arbitrary: nothing }, anyStep);
  const steps = key.chain((chosen) => {
    const round = fc.tuple(...plot(chosen).flatMap((planned) => [planned, interruption]));
    return fc.array(round, { minLength: rounds, maxLength: rounds }).map((all) => all.flat(2));
  });
  return fc.noBias(fc.record({ setup: merged(anySetup, fc.constant(setup)), steps }));
}
