import * as fc from 'fast-check';
import { Client, DatabaseError } from 'pg';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { advanceCommitHorizon, expireMessages, reapQueueTombstones } from './background-work.ts';
import { type TestDatabase, useDatabase } from './database.ts';
import { setPolicy, storedIn } from './dead-letters.ts';
import { DeadLettersElsewhere, longestRetention } from './dead-letters-elsewhere.ts';
import type { GroupPauses } from './group-pauses.ts';
import { type IsolationLevel, setDefaultLevel, stricterLevels } from './isolation.ts';
import { runTask, startTask } from './move-tasks.ts';
import { pauseGroup, resumeGroup, setPaused } from './repair-calls.ts';
import { runLength } from './run-length.ts';
import type { Connection } from './sessions.ts';
import { countMessages, deleteQueue, purgeQueue } from './standard-calls.ts';

/** What the model tests of standard and FIFO queues share: sessions, common commands and the runs themselves. */

export const hourMs = 3_600_000;
const pausableGroups = ['g', 'h'];
export const anyHandles = fc.array(fc.nat({ max: 1_000 }), { minLength: 1, maxLength: 3 });

export interface Real {
  queueId: string;
  /** Of the dead-letter queue or, if that is elsewhere, of its forwarding queue. */
  deadLetterQueueId: string;
  elsewhere: DeadLettersElsewhere | undefined;
}

interface DeadLetterSettings {
  max_receive_count: number | null;
  dead_letter_retention_seconds: number;
}

interface Arrival {
  messageId: string;
  sequence: bigint;
  body: string;
}

interface QueueModel {
  nowMs: number;
  isPaused: boolean;
  readonly groupPauses: GroupPauses;
  /** Maintenance has passed the paused groups, which may change the order among groups. */
  skipGroups(): void;
  defersDeadLetters: boolean;
  readonly isMoving: boolean;
  startMoveTask(): boolean;
  runMoveTask(limit: number, arrived: readonly Arrival[]): void;
  purge(): boolean;
}

interface ModelDatabases<Name extends string> {
  database: TestDatabase;
  /** Holds the dead-letter queue in the runs where that is elsewhere. */
  other: TestDatabase;
  sessions: Record<Name, Client>;
}

export function useModelDatabases<Name extends string>(
  names: readonly Name[],
): ModelDatabases<Name> {
  const database = useDatabase();
  const other = useDatabase();
  const entries = names.map(
    (name) =>
      [name, new Client({ connectionString: database.url, application_name: name })] as const,
  );
  beforeAll(async () => {
    for (const [, client] of entries) {
      await client.connect();
      // The model says when a statement would have to wait: none does.
      await client.query(`set lock_timeout = '2s'`);
    }
  });
  afterAll(() => Promise.all(entries.map(([, client]) => client.end())));
  return { database, other, sessions: Object.fromEntries(entries) as Record<Name, Client> };
}

/** Returns the ids of the messages in the dead-letter queue, in their order, as a session sees them. */
export async function deadLettersIn(session: Connection, real: Real): Promise<string[]> {
  const stored = await (real.elsewhere?.stored(session) ??
    storedIn(session, real.deadLetterQueueId));
  return stored.map(({ message_id }) => message_id);
}

export async function expectDeadLetterCount(
  session: Connection,
  real: Real,
  now: Date,
  visible: number,
): Promise<void> {
  const count =
    real.elsewhere?.count(session, now) ?? countMessages(session, real.deadLetterQueueId, now);
  expect(await count).toEqual({ visible, inFlight: 0, delayed: 0 });
}

/** What differs between the queue types. */
interface QueueType<Model, Settings> extends ModelDatabases<string> {
  /** Runs everything that is not a named client's command. */
  background: Connection;
  anySettings: fc.Arbitrary<Settings>;
  createQueue(connection: Connection): Promise<string>;
  createModel(nowMs: number, settings: Settings): Model;
  setAttributes(
    real: Real,
    settings: Omit<Settings, keyof DeadLetterSettings>,
    deadLetterRetentionSeconds: number,
  ): Promise<void>;
  /** Commits the open transactions of all clients except one. */
  commitAll(model: Model, except?: string): Promise<void>;
  /** Applies an expiry to the model, and returns how many messages it should have removed. */
  expire(model: Model, limit: number, isDeadLetterQueueFirst: boolean, real: Real): Promise<number>;
  mayPurge?(model: Model): boolean;
  waitsMs: readonly number[];
}

interface Step<Model> {
  /** Undefined means the background. */
  client?: string;
  text: string;
  isPossible?: (model: Model) => boolean;
  run: (model: Model, real: Real, now: Date) => Promise<void>;
}

type Command<Model extends object> = fc.AsyncCommand<Model, Real>;

interface Runs<Model extends object> {
  /** A command that is listed several times is more likely. */
  commands: readonly fc.Arbitrary<Command<Model>>[];
  redrives: fc.Arbitrary<Command<Model>>;
  maxCommands: number;
  /** The number of runs in `npm run test:full`, by where the dead-letter queue is. */
  fullRuns: { here: number; elsewhere: number };
  /** Checks the end of a run, after the queue is resumed and every transaction has ended. */
  receiveTheRest(model: Model, real: Real): Promise<void>;
}

export class ModelHarness<Model extends QueueModel, Settings extends DeadLetterSettings> {
  readonly #type: QueueType<Model, Settings>;
  /** The commit horizon never goes back, so each run begins where the one before ended. */
  #clockMs = Date.UTC(2030, 0);

  constructor(type: QueueType<Model, Settings>) {
    this.#type = type;
  }

  readonly command = ({
    client,
    text,
    isPossible = () => true,
    run,
  }: Step<Model>): Command<Model> => ({
    check: isPossible,
    run: async (model, real): Promise<void> => {
      // The model knows no snapshots, so above read committed a transaction ends before anyone else acts.
      if (model.defersDeadLetters) {
        await this.#type.commitAll(model, client);
      }
      await run(model, real, new Date(model.nowMs));
    },
    toString: () => text,
  });

  /** Returns the settings that hold. */
  async configure(real: Real, given: Settings): Promise<Settings> {
    // Expired messages are not transferred.
    const all = real.elsewhere
      ? { ...given, dead_letter_retention_seconds: longestRetention }
      : given;
    const { max_receive_count, dead_letter_retention_seconds, ...settings } = all;
    await this.#type.setAttributes(real, settings, dead_letter_retention_seconds);
    await setPolicy(this.#type.background, real.queueId, real.deadLetterQueueId, max_receive_count);
    return all;
  }

  async arrivalsDuring(real: Real, work: () => Promise<unknown>): Promise<Arrival[]> {
    const stored = async (): Promise<Arrival[]> =>
      (await storedIn(this.#type.background, real.queueId)).map(({ message_id, id, body }) => ({
        messageId: message_id,
        sequence: BigInt(id),
        body,
      }));
    const key = ({ messageId, sequence }: Arrival): string => `${messageId} ${sequence}`;
    const before = new Set((await stored()).map(key));
    await work();
    return (await stored()).filter((message) => !before.has(key(message)));
  }

  async #startTask(model: Model, real: Real): Promise<void> {
    const now = new Date(model.nowMs);
    const started = startTask(this.#type.background, real.deadLetterQueueId, { now });
    if (model.startMoveTask()) {
      await started;
    } else {
      await expect(started).rejects.toMatchObject({ code: 'TQ012' });
    }
  }

  async runTask(model: Model, real: Real, limit: number): Promise<void> {
    const now = new Date(model.nowMs);
    const arrived = await this.arrivalsDuring(real, () =>
      runTask(this.#type.background, { limit, now }),
    );
    model.runMoveTask(limit, arrived);
  }

  async expire(model: Model, real: Real, limit: number): Promise<void> {
    const removed = await expireMessages(this.#type.background, limit, new Date(model.nowMs));
    // A purge gives the queue a later id.
    const isDeadLetterQueueFirst = BigInt(real.deadLetterQueueId) < BigInt(real.queueId);
    expect(removed).toBe(await this.#type.expire(model, limit, isDeadLetterQueueFirst, real));
  }

  /** Returns the commands that are the same for both queue types. */
  commonCommands(): Record<
    'pauses' | 'groupPauses' | 'skips' | 'waits' | 'advances' | 'expiries' | 'clearings' | 'purges',
    fc.Arbitrary<Command<Model>>
  > {
    const { command } = this;
    const { background, other, waitsMs, mayPurge = () => true } = this.#type;
    return {
      pauses: fc.constantFrom(true, false, false).map((isPaused) =>
        command({
          text: isPaused ? 'pause' : 'resume',
          async run(model, real) {
            await setPaused(background, real.queueId, isPaused);
            model.isPaused = isPaused;
          },
        }),
      ),
      groupPauses: fc
        .tuple(
          fc.constantFrom(...pausableGroups),
          fc.constantFrom(null, 1, 60, 3_600, 'resume', 'resume'),
        )
        .map(([group, seconds]) =>
          command({
            text: seconds === 'resume' ? `resume ${group}` : `pause ${group} for ${seconds}`,
            async run({ groupPauses, nowMs }, { queueId }, now) {
              if (typeof seconds === 'string') {
                expect(await resumeGroup(background, queueId, group, now)).toBe(
                  groupPauses.resume(group, nowMs),
                );
              } else {
                expect(await pauseGroup(background, queueId, group, seconds, now)).toEqual(
                  groupPauses.pause(group, seconds, nowMs),
                );
              }
            },
          }),
        ),
      skips: fc.constant(
        command({
          text: 'skip paused groups and reap ended pauses',
          async run(model, real, now) {
            await advanceCommitHorizon(background, now);
            await background.query(
              'select trunkline._skip_groups($1, 100, $2), trunkline._reap_group_pauses(100, $2)',
              [real.queueId, now],
            );
            if (pausableGroups.some((group) => model.groupPauses.has(group, model.nowMs))) {
              model.skipGroups();
            }
          },
        }),
      ),
      waits: fc.constantFrom(...waitsMs).map((ms) =>
        command({
          text: `${ms} ms pass`,
          async run(model) {
            model.nowMs += ms;
          },
        }),
      ),
      advances: fc.constant(
        command({
          text: 'advance the commit horizon',
          async run(_model, _real, now) {
            await advanceCommitHorizon(background, now);
            await advanceCommitHorizon(other.pool, now);
          },
        }),
      ),
      expiries: fc.integer({ min: 1, max: 4 }).map((limit) =>
        command({
          text: `expire ${limit}`,
          run: (model, real) => this.expire(model, real, limit),
        }),
      ),
      clearings: fc.constant(
        command({
          text: 'reap queue tombstones',
          async run(_model, _real, now) {
            await reapQueueTombstones(background, 100, now);
          },
        }),
      ),
      purges: fc.constant(
        command({
          text: 'purge',
          isPossible: mayPurge,
          async run(model, real, now) {
            try {
              real.queueId = await purgeQueue(background, real.queueId, now);
              expect(model.purge()).toBe(true);
            } catch (error) {
              expect(error instanceof DatabaseError && error.code).toBe('TQ003');
              expect(model.purge()).toBe(false);
            }
          },
        }),
      ),
    };
  }

  /** Declares the tests. */
  test(queueType: string, runs: Runs<Model>): void {
    const { command } = this;
    const starts = fc.constant(
      command({
        text: 'start a message move task',
        run: (model, real) => this.#startTask(model, real),
      }),
    );
    const moves = fc
      .constantFrom(1, 2, 500)
      .map((limit) =>
        command({ text: `move ${limit}`, run: (model, real) => this.runTask(model, real, limit) }),
      );
    const transfers = fc.constant(
      command({
        text: 'transfer dead letters to the other database',
        async run(_model, real, now) {
          await real.elsewhere?.transfer(now);
        },
      }),
    );
    const judge = async (
      isElsewhere: boolean,
      numRuns: number,
      level: IsolationLevel,
    ): Promise<void> => {
      const { sessions, anySettings } = this.#type;
      await Promise.all(Object.values(sessions).map((client) => setDefaultLevel(client, level)));
      const more = isElsewhere
        ? [transfers, transfers]
        : [starts, starts, moves, moves, runs.redrives];
      const anyCommands = fc.commands([...runs.commands, ...more], {
        maxCommands: runs.maxCommands,
        size: 'max',
      });
      await fc.assert(
        fc.property(anySettings, anyCommands, async (settings, commands) => {
          const real = await this.#createQueues(isElsewhere);
          const model = this.#type.createModel(this.#clockMs, await this.configure(real, settings));
          model.defersDeadLetters = level !== 'read committed';
          await this.#run(model, real, commands, runs);
        }),
        { numRuns },
      );
    };

    const options = { timeout: 300_000 };
    it(`does what the model of a ${queueType} queue does`, options, () =>
      judge(false, runLength({ quick: 10, full: runs.fullRuns.here }), 'read committed'),
    );
    it.each(stricterLevels)('does so under %s', options, (level) =>
      judge(false, runLength({ quick: 3, full: 30 }), level),
    );
    it('does so with a dead-letter queue in another database', options, () =>
      judge(true, runLength({ quick: 4, full: runs.fullRuns.elsewhere }), 'read committed'),
    );
  }

  async #createQueues(isElsewhere: boolean): Promise<Real> {
    const { database, other, background, createQueue } = this.#type;
    // Maintenance finishes the oldest receive of any queue, which must not be one of an earlier run.
    await background.query('delete from trunkline.unfinished_receives');
    const elsewhere = isElsewhere
      ? await DeadLettersElsewhere.create(database.pool, other.pool, createQueue)
      : undefined;
    return {
      queueId: await createQueue(background),
      deadLetterQueueId: elsewhere?.from ?? (await createQueue(background)),
      elsewhere,
    };
  }

  async #run(
    model: Model,
    real: Real,
    commands: Iterable<Command<Model>>,
    runs: Runs<Model>,
  ): Promise<void> {
    const { background, sessions } = this.#type;
    try {
      await fc.asyncModelRun(() => ({ model, real }), commands);
      await setPaused(background, real.queueId, false);
      await this.#type.commitAll(model);
      for (const group of pausableGroups) {
        await resumeGroup(background, real.queueId, group, new Date(model.nowMs));
        model.groupPauses.resume(group, model.nowMs);
      }
      if (real.elsewhere === undefined) {
        await this.#startTask(model, real);
      }
      await runs.receiveTheRest(model, real);
    } finally {
      this.#clockMs = model.nowMs + 1_000;
      const now = new Date(model.nowMs);
      await Promise.all(Object.values(sessions).map((client) => client.query('rollback')));
      await deleteQueue(background, real.queueId, now);
      await (real.elsewhere?.delete(now) ?? deleteQueue(background, real.deadLetterQueueId, now));
    }
  }
}
