import * as fc from 'fast-check';
import { beforeAll, expect } from 'vitest';
import {
  advanceCommitHorizon,
  finishReceive,
  reapFifoHistory,
  rescanLowWaterMarks,
} from '../../support/background-work.ts';
import { deadLetter, storedIn } from '../../support/dead-letters.ts';
import {
  changeVisibility,
  configure,
  createFifoQueue,
  type Delivery,
  deleteAll,
  findSent,
  inFlightQuota,
  type ReceiveOptions,
  receive,
  sendAll,
  sendAtCommit,
  setDelay,
} from '../../support/fifo-calls.ts';
import { finishPendingReceives } from '../../support/isolation.ts';
import {
  anyHandles,
  deadLettersIn,
  expectDeadLetterCount,
  hourMs,
  ModelHarness,
  type Real,
  useModelDatabases,
} from '../../support/model-harness.ts';
import {
  expedite,
  failMessage,
  pick,
  releaseMessages,
  repair,
} from '../../support/repair-calls.ts';
import { countMessages } from '../../support/standard-calls.ts';
import { replaceClock } from '../counts/replaced-clock.ts';
import { type Entry, FifoQueueModel, type ModelSettings } from './model.ts';

/**
 * Random commands, with the background services at any moment and time moved by hand: the SQL functions have
 * to do what the model does. Ann sends in transactions that stay open while all else goes on. Bob's
 * do too, but he sends at the commit, so the model knows nothing of his messages until then.
 */

const { database, other, sessions } = useModelDatabases(['ann', 'bob', 'others']);
const { ann, bob, others } = sessions;
/** The messages of Bob's open transaction. */
const staged: Entry[] = [];

beforeAll(async () => {
  // Vacuum locks a table while it shortens it, and sends of a server do not wait for that.
  for (const table of ['messages', 'message_groups', 'message_group_names', 'deduplications']) {
    await others.query(`alter table trunkline.${table} set (vacuum_truncate = false)`);
  }
  // A commit takes no time as an argument.
  await replaceClock(
    others,
    `begin return coalesce(nullif(current_setting('test.now', true), '')::timestamptz, clock_timestamp()); end`,
  );
});

const anySettings: fc.Arbitrary<ModelSettings> = fc.record({
  visibility_timeout_seconds: fc.constantFrom(0, 1, 30, 43_200),
  delay_seconds: fc.constantFrom(0, 0, 0, 1, 900),
  // A pause would raise a retention of four days.
  message_retention_seconds: fc.constantFrom(60, 3_600, 259_200, 259_200),
  content_based_deduplication: fc.boolean(),
  deduplication_scope: fc.constantFrom('queue', 'messageGroup'),
  max_receive_count: fc.constantFrom(null, 1, 1, 2, 3),
  dead_letter_retention_seconds: fc.constantFrom(60, 3_600, 345_600, 345_600),
});

const harness = new ModelHarness<FifoQueueModel, ModelSettings>({
  database,
  other,
  sessions,
  background: others,
  anySettings,
  createQueue: createFifoQueue,
  createModel: (nowMs, settings) => new FifoQueueModel(nowMs, settings),
  async setAttributes(real, settings, message_retention_seconds) {
    await configure(others, real.queueId, settings);
    await configure(others, real.deadLetterQueueId, { message_retention_seconds });
  },
  async commitAll(model, except) {
    if (except !== 'ann' && model.isAnnInTransaction) {
      await ann.query('commit');
      model.commit();
    }
    if (except !== 'bob' && staged.splice(0).length > 0) {
      await bob.query('rollback');
    }
  },
  expire: async (model, limit, isDeadLetterQueueFirst, real) =>
    model.expire(limit, await storedMessages(real), isDeadLetterQueueFirst),
  mayPurge: (model) => !model.isAnnInTransaction,
  waitsMs: [0, 1, 999, 1_000, 30_000, 60_000, 299_999, 300_000, hourMs, 12 * hourMs],
});
const { command } = harness;

/** Receives, and lets the model judge the answer. */
async function receiveAndJudge(
  model: FifoQueueModel,
  real: Real,
  options: ReceiveOptions & { limit: number },
): Promise<Delivery[]> {
  const { limit, visibilityTimeoutSeconds, inFlightLimit = inFlightQuota, attemptId } = options;
  const received = await receive(others, real.queueId, options);
  const moved = (await deadLettersIn(others, real)).slice(model.dead.length);
  model.receive(limit, visibilityTimeoutSeconds, inFlightLimit, attemptId, received, moved);
  if (
    model.defersDeadLetters &&
    received.length === 0 &&
    attemptId === undefined &&
    inFlightLimit === inFlightQuota
  ) {
    // Only what the receive has asked for, and at the same level.
    await finishPendingReceives(others, options.now);
    model.finishReceive((await deadLettersIn(others, real)).slice(model.dead.length));
  }
  return received;
}

const anyEntries = fc.array(
  fc.record({
    group: fc.constantFrom('g', 'g', 'h', 'i'),
    // Few enough to meet again, and many enough to go on.
    deduplicationId: fc.option(
      fc.integer({ min: 1, max: 12 }).map((id) => `d${id}`),
      { freq: 5 },
    ),
    body: fc.integer({ min: 1, max: 6 }).map((body) => `body ${body}`),
  }),
  { minLength: 1, maxLength: 4 },
);

function describeEntries(entries: readonly Entry[]): string {
  return entries
    .map(({ group, deduplicationId, body }) => `${group}:${deduplicationId ?? body}`)
    .join(' ');
}

const sends = anyEntries.map((entries) =>
  command({
    text: `send ${describeEntries(entries)}`,
    isPossible: (model) => !model.wouldWait(entries),
    async run(model, real, now) {
      const options = { isAutocommit: true, now };
      model.send(false, entries, await sendAll(others, real.queueId, entries, options));
    },
  }),
);

const sendsOfAnn = anyEntries.map((entries) =>
  command({
    client: 'ann',
    text: `ann sends ${describeEntries(entries)}`,
    async run(model, real, now) {
      model.send(true, entries, await sendAll(ann, real.queueId, entries, { now }));
    },
  }),
);

const sendsOfBob = fc.tuple(anyEntries, fc.boolean()).map(([entries, isCommitting]) =>
  command({
    client: 'bob',
    text: `bob stages ${describeEntries(entries)}${isCommitting ? ' and commits' : ''}`,
    // The commit could wait for Ann.
    isPossible: (model) => !(isCommitting && model.isAnnInTransaction),
    async run(model, real, now) {
      if (staged.length === 0) {
        await bob.query('begin');
      }
      for (const entry of entries) {
        const identified = { ...entry, deduplicationId: entry.deduplicationId ?? 'bob' };
        staged.push(identified);
        await sendAtCommit(bob, real.queueId, identified);
      }
      if (isCommitting) {
        const committed = staged.splice(0);
        await bob.query(`set local test.now = '${now.toISOString()}'; commit`);
        model.send(false, committed, await findSent(others, real.queueId, committed));
      }
    },
  }),
);

const transactions = fc.constantFrom('begin', 'commit', 'commit', 'rollback').map((verb) =>
  command({
    client: 'ann',
    text: `ann: ${verb}`,
    isPossible: (model) => model.isAnnInTransaction === (verb !== 'begin'),
    async run(model) {
      await ann.query(verb);
      model[verb]();
    },
  }),
);

const receives = fc
  .tuple(
    fc.integer({ min: 1, max: 6 }),
    fc.constantFrom(undefined, 0, 1, 30, 43_200),
    fc.constantFrom(inFlightQuota, inFlightQuota, 2, 5),
    fc.constantFrom(undefined, undefined, 'a', 'b'),
  )
  .map(([limit, visibilityTimeoutSeconds, inFlightLimit, attemptId]) =>
    command({
      text: `receive ${limit} for ${visibilityTimeoutSeconds ?? "the queue's timeout"}, in-flight limit ${inFlightLimit}, attempt ${attemptId}`,
      async run(model, real, now) {
        const options = { limit, visibilityTimeoutSeconds, inFlightLimit, attemptId, now };
        if (model.isPaused) {
          expect(await receive(others, real.queueId, options)).toEqual([]);
        } else if (model.isRefused(attemptId)) {
          const received = receive(others, real.queueId, options);
          await expect(received).rejects.toMatchObject({ code: 'TQ005' });
        } else {
          await receiveAndJudge(model, real, options);
        }
      },
    }),
  );

const finishes = fc.constant(
  command({
    text: 'finish a receive',
    async run(model, real, now) {
      await finishReceive(others, real.queueId, now);
      model.finishReceive((await deadLettersIn(others, real)).slice(model.dead.length));
    },
  }),
);

/** From the latest, where most of what can go wrong is. */
function pickHandles({ handles }: FifoQueueModel, indexes: readonly number[]): string[] {
  return indexes.map(
    (index) => handles[handles.length - 1 - (index % Math.min(handles.length, 12))] ?? '',
  );
}

function canUseHandles(model: FifoQueueModel, indexes: readonly number[]): boolean {
  return model.handles.length > 0 && !model.wouldMeetSend(pickHandles(model, indexes));
}

const deletes = fc.tuple(anyHandles, fc.boolean()).map(([indexes, isAutocommit]) =>
  command({
    text: `delete by handles ${indexes} from the last${isAutocommit ? '' : ', as an application'}`,
    isPossible: (model) => canUseHandles(model, indexes),
    async run(model, real, now) {
      const handles = pickHandles(model, indexes);
      const outcomes = await deleteAll(others, real.queueId, handles, { isAutocommit, now });
      expect(outcomes).toEqual(model.delete(handles));
    },
  }),
);

const deadLetters = fc.nat({ max: 10 }).map((index) =>
  command({
    text: `dead-letter by handle ${index} from the last`,
    isPossible: (model) => canUseHandles(model, [index]),
    async run(model, real, now) {
      const [handle = ''] = pickHandles(model, [index]);
      const outcome = await deadLetter(others, real.queueId, handle, now);
      expect(outcome).toBe(model.deadLetter(handle));
    },
  }),
);

const failures = fc
  .tuple(fc.nat({ max: 3 }), fc.constantFrom(null, 0, 1, 900))
  .map(([index, seconds]) =>
    command({
      text: `fail for ${seconds} by handle ${index} from the last`,
      isPossible: (model) => canUseHandles(model, [index]),
      async run(model, real, now) {
        const [handle = ''] = pickHandles(model, [index]);
        const outcome = await failMessage(others, real.queueId, handle, seconds, now);
        expect(outcome).toBe(model.fail(handle, seconds));
      },
    }),
  );

const releases = fc.tuple(anyHandles, fc.constantFrom(0, 0, 1, 900)).map(([indexes, seconds]) =>
  command({
    text: `release for ${seconds} by handles ${indexes} from the last`,
    isPossible: (model) => canUseHandles(model, indexes),
    async run(model, real, now) {
      const handles = pickHandles(model, indexes);
      const count = await releaseMessages(others, real.queueId, handles, seconds, now);
      expect(count).toBe(model.release(handles, seconds));
    },
  }),
);

const expeditings = fc.nat(255).map((mask) =>
  command({
    text: `expedite by mask ${mask}`,
    async run(model, real, now) {
      const ids = pick([...(await storedMessages(real))], mask);
      const outcomes = await expedite(others, real.queueId, ids, now);
      expect(outcomes).toEqual(ids.map((id) => model.expedite(id)));
    },
  }),
);

const discards = fc
  .tuple(fc.nat(255), fc.boolean(), fc.constantFrom('discard', 'cancel'))
  .map(([mask, isAutocommit, action]) =>
    command({
      text: `${action} by mask ${mask}${isAutocommit ? '' : ', as an application'}`,
      async run(model, real, now) {
        const ids = pick([...(await storedMessages(real))], mask);
        const outcomes = await repair(others, action, real.queueId, ids, { now, isAutocommit });
        expect(outcomes).toEqual(ids.map((id) => model.discard(id, action === 'cancel')));
      },
    }),
  );

const redrives = fc.nat(255).map((mask) =>
  command({
    text: `redrive by mask ${mask}`,
    async run(model, real, now) {
      const ids = pick(model.dead, mask);
      // An application would wait for Ann's groups.
      const options = { now, isAutocommit: model.isAnnInTransaction };
      const redrive = () => repair(others, 'redrive', real.deadLetterQueueId, ids, options);
      model.redrive(ids, await harness.arrivalsDuring(real, redrive));
    },
  }),
);

const changes = fc
  .tuple(anyHandles, fc.constantFrom(0, 0, 5, 30, 43_195, 43_200))
  .map(([indexes, timeoutSeconds]) =>
    command({
      text: `change visibility to ${timeoutSeconds} by handles ${indexes} from the last`,
      isPossible: (model) => canUseHandles(model, indexes),
      async run(model, real, now) {
        const entries = pickHandles(model, indexes).map((receiptHandle, position) => ({
          receiptHandle,
          timeoutSeconds: timeoutSeconds + position,
        }));
        const outcomes = await changeVisibility(others, real.queueId, entries, now);
        expect(outcomes).toEqual(model.changeVisibility(entries));
      },
    }),
  );

const rescans = fc.constant(
  command({
    text: 'rescan',
    async run(_model, real) {
      const lowered = await rescanLowWaterMarks(others);
      expect(lowered).not.toContain(real.queueId);
    },
  }),
);

async function storedMessages(real: Real): Promise<Set<string>> {
  return new Set((await storedIn(others, real.queueId)).map(({ message_id }) => message_id));
}

const reapings = fc.constantFrom(1, 100).map((limit) =>
  command({
    text: `forget ${limit} of the history`,
    async run(_model, _real, now) {
      await reapFifoHistory(others, limit, now);
    },
  }),
);

const reconfigurations = anySettings.map((settings) =>
  command({
    text: `set ${JSON.stringify(settings)}, but neither delay and scope nor a longer retention`,
    async run(model, real) {
      const { delay_seconds, deduplication_scope, ...known } = model.settings;
      const changed = {
        ...settings,
        delay_seconds,
        deduplication_scope,
        // With a longer one, expired messages may be received again, but not all of them.
        message_retention_seconds: Math.min(
          known.message_retention_seconds,
          settings.message_retention_seconds,
        ),
        dead_letter_retention_seconds: Math.min(
          known.dead_letter_retention_seconds,
          settings.dead_letter_retention_seconds,
        ),
      };
      model.settings = await harness.configure(real, changed);
    },
  }),
);

const delayChanges = fc.constantFrom(0, 0, 1, 30, 900).map((seconds) =>
  command({
    text: `set the delay to ${seconds}`,
    // It waits for groups that Ann's sends have taken into use again.
    isPossible: (model) => !model.isAnnInTransaction,
    async run(model, real, now) {
      await setDelay(others, real.queueId, seconds, now);
      model.setDelay(seconds);
    },
  }),
);

const countings = fc.constant(
  command({
    text: 'count',
    async run(model, real, now) {
      expect(await countMessages(others, real.queueId, now)).toEqual(model.counts());
      expect(await deadLettersIn(others, real)).toEqual(model.dead);
      await expectDeadLetterCount(others, real, now, model.dead.length);
    },
  }),
);

const { waits, advances, expiries, clearings, purges, pauses, groupPauses, skips } =
  harness.commonCommands();
const commands = [
  sends,
  sends,
  sends,
  sendsOfAnn,
  sendsOfBob,
  transactions,
  transactions,
  receives,
  receives,
  receives,
  receives,
  finishes,
  deletes,
  deletes,
  deadLetters,
  deadLetters,
  changes,
  waits,
  waits,
  advances,
  rescans,
  expiries,
  reapings,
  reapings,
  clearings,
  purges,
  pauses,
  groupPauses,
  groupPauses,
  skips,
  discards,
  failures,
  releases,
  expeditings,
  reconfigurations,
  delayChanges,
  countings,
];

/** After everything: whoever waits long enough gets all that is left, and no trace of it remains. */
async function receiveTheRest(model: FifoQueueModel, real: Real): Promise<void> {
  while (model.isMoving) {
    await harness.runTask(model, real, 500);
    model.nowMs += 1_000;
  }
  for (const passedMs of [0, 900_000, 12 * hourMs + 3_000]) {
    model.nowMs += passedMs;
    const now = new Date(model.nowMs);
    await advanceCommitHorizon(others, now);
    await harness.expire(model, real, 1_000);
    expect(await countMessages(others, real.queueId, now)).toEqual(model.counts());
    let received: Delivery[];
    let deadBefore: number;
    do {
      deadBefore = model.dead.length;
      const options = { limit: 7, visibilityTimeoutSeconds: 60, now };
      received = await receiveAndJudge(model, real, options);
      const handles = received.map(({ receiptHandle }) => receiptHandle);
      expect(await deleteAll(others, real.queueId, handles, { now })).toEqual(
        model.delete(handles),
      );
    } while (received.length > 0 || model.dead.length > deadBefore);
  }
  expect(model.isEmpty).toBe(true);
  const now = new Date(model.nowMs);
  await real.elsewhere?.transfer(now);
  const dead = await receive(
    real.elsewhere ? other.pool : others,
    real.elsewhere?.to ?? real.deadLetterQueueId,
    { limit: 1_000, now },
  );
  dead.sort((one, other) => Number(one.sequence - other.sequence));
  expect(dead.map(({ messageId }) => messageId)).toEqual(model.dead);
  // Groups are seen to be empty, and a minute later they go.
  for (const seconds of [300, 360]) {
    await reapFifoHistory(database.pool, 1_000, new Date(model.nowMs + seconds * 1000));
  }
  for (const table of [
    'messages',
    'message_groups',
    'message_group_names',
    'deduplications',
    'receive_attempts',
  ]) {
    const { rows } = await others.query(`select from trunkline.${table} where queue_id = $1`, [
      real.queueId,
    ]);
    expect({ table, left: rows.length }).toEqual({ table, left: 0 });
  }
}

harness.test('FIFO', {
  commands,
  redrives,
  maxCommands: 100,
  fullRuns: { here: 166, elsewhere: 33 },
  receiveTheRest,
});
