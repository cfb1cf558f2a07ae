import * as fc from 'fast-check';

/** What a handler does with a message. It fails only the first attempt, and postpones only once. */
export type Action = 'succeed' | 'fail' | 'postpone' | 'dead-letter';

/** What stays the same throughout a history. */
export interface Setup {
  kind: 'handler' | 'batchHandler' | 'transactionalHandler' | 'transactionalBatchHandler';
  isFifo: boolean;
  /** Who chooses repeatable read for a transactional handler. */
  strictLevel: 'nobody' | 'the handler' | 'the pool';
}

/** Messages are sent, their handlers pause, the application picks some of them, and the handlers go on. */
export interface Round {
  messages: { action: Action; group: number; isPicked: boolean }[];
  /** This many pass without a pause, so that the consumer prefetches the others. */
  passing: number;
  /** How long the consumer has to start more handlers after the first has paused. */
  lingerMs: number;
  targets: 'one running' | 'all running' | 'not running' | 'picked' | 'all';
  /** How long the handlers stay paused after that. The consumer gives prefetched messages back after 250 ms. */
  holdMs: number;
  /** After how many more statements the consumer's connections are cut. */
  outageAfter: number | undefined;
}

/** One consumer from its start to its stop, beside one transaction of the application. */
export interface Episode {
  work: 'cancel at once' | 'cancel' | 'cancel past the timeout' | 'cancel and update' | 'lock';
  end: 'commit' | 'rollback';
  rounds: Round[];
  stopsEarly: boolean;
  concurrency: number;
  batchSize: number;
  hasHeartbeats: boolean;
  heedsSignal: boolean;
}

/** Otherwise no visibility timeout ends. A busy machine then costs no attempt, and a dropped outcome stays missing. */
export const hasShortTimeout = ({ work }: Episode): boolean => work === 'cancel past the timeout';
export const shortSeconds = 1;
export const longSeconds = 600;

export interface History extends Setup {
  poolSize: number;
  episodes: Episode[];
}

const setups = [false, true].flatMap((isFifo): Setup[] => [
  ...(['transactionalHandler', 'transactionalBatchHandler'] as const).flatMap((kind) =>
    (['nobody', 'the handler', 'the pool'] as const).map((strictLevel) => ({
      kind,
      isFifo,
      strictLevel,
    })),
  ),
  { kind: 'handler', isFifo, strictLevel: 'nobody' },
  { kind: 'batchHandler', isFifo, strictLevel: 'nobody' },
]);

const oneIn = (count: number) => fc.nat(count - 1).map((number) => number === 0);

/** Jobs that are canceled together often end alike, and then one kind of outcome can take every slot. */
const actionMixes = fc.constantFrom<Action[]>(
  ['succeed'],
  ['succeed'],
  ['fail', 'dead-letter'],
  ['succeed', 'succeed', 'succeed', 'fail', 'postpone', 'dead-letter'],
);

function rounds(actions: Action[]): fc.Arbitrary<Round> {
  const message = fc.record({
    action: fc.constantFrom(...actions),
    group: fc.nat(3),
    isPicked: oneIn(3),
  });
  return fc.record({
    messages: fc.array(message, { minLength: 4, maxLength: 10 }),
    passing: fc.nat(3),
    lingerMs: fc.constantFrom(0, 40),
    targets: fc.constantFrom('one running', 'all running', 'not running', 'picked', 'all', 'all'),
    holdMs: fc.constantFrom(0, 300),
    outageAfter: oneIn(6).chain((hasOutage) => (hasOutage ? fc.nat(8) : fc.constant(undefined))),
  });
}

function episodes(work: Episode['work'], end?: Episode['end']): fc.Arbitrary<Episode> {
  // After an update, the application could deadlock over its own rows. A wait for the timeout is too slow to repeat.
  const length = work === 'cancel and update' || work === 'cancel past the timeout' ? 1 : 2;
  return fc.record({
    work: fc.constant(work),
    end: end ? fc.constant(end) : fc.constantFrom('commit', 'rollback'),
    rounds: actionMixes.chain((actions) =>
      fc.array(rounds(actions), { minLength: length, maxLength: length }),
    ),
    stopsEarly: oneIn(3),
    concurrency: fc.constantFrom(1, 1, 2, 3),
    batchSize: fc.integer({ min: 2, max: 5 }),
    hasHeartbeats: fc.boolean(),
    heedsSignal: fc.boolean(),
  });
}

/** Every setup meets every kind of transaction, so that a short run does not depend on luck for those. */
export async function sampleHistories(perSetup: number): Promise<History[]> {
  const history = fc.record({
    poolSize: fc.integer({ min: 1, max: 4 }),
    episodes: fc.tuple(
      episodes('cancel at once', 'commit'),
      episodes('cancel', 'commit'),
      episodes('cancel', 'rollback'),
      episodes('cancel and update'),
      episodes('lock'),
      episodes('cancel past the timeout'),
    ),
  });
  const samples = await fc.sample(fc.noBias(history), { numRuns: perSetup * setups.length });
  return samples.map((sampled, index) => ({
    ...sampled,
    ...(setups[index % setups.length] as Setup),
  }));
}
