import { randomUUID } from 'node:crypto';
import * as fc from 'fast-check';
import { expect } from 'vitest';
import {
  advanceCommitHorizon,
  finishReceive,
  rescanLowWaterMarks,
} from '../../support/background-work.ts';
import { deadLetter, storedIn } from '../../support/dead-letters.ts';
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
import type { Connection } from '../../support/sessions.ts';
import {
  changeVisibility,
  countMessages,
  createQueue,
  deleteMessages,
  inFlightQuota,
  type Path,
  receive,
  send,
  setAttributes,
} from '../../support/standard-calls.ts';
import { requireDefined } from '../../support/values.ts';
import { groupOf, type Settings, StandardQueueModel } from './model.ts';

/**
 * Random commands of several clients, in and out of transactions, with the background services at any moment
 * and time moved by hand: the SQL functions have to do what the model does.
 */

const clients = ['ann', 'bob', 'cid'] as const;
type ClientName = (typeof clients)[number];

const pathOf = (client: ClientName): Path => (client === 'cid' ? 'general' : 'short');

const { database, other, sessions } = useModelDatabases(clients);

const anySettings: fc.Arbitrary<Settings> = fc.record({
  visibility_timeout_seconds: fc.constantFrom(0, 1, 30, 43_200),
  delay_seconds: fc.constantFrom(0, 0, 1, 900),
  // A pause would raise a retention of four days.
  message_retention_seconds: fc.constantFrom(60, 3_600, 259_200),
  max_receive_count: fc.constantFrom(null, 1, 1, 2, 3),
  dead_letter_retention_seconds: fc.constantFrom(60, 3_600, 345_600, 345_600),
});

const harness = new ModelHarness<StandardQueueModel, Settings>({
  database,
  other,
  sessions,
  background: database.pool,
  anySettings,
  createQueue,
  createModel: (nowMs, settings) => new StandardQueueModel(nowMs, settings),
  async setAttributes(real, settings, message_retention_seconds) {
    await setAttributes(database.pool, real.queueId, settings);
    await setAttributes(database.pool, real.deadLetterQueueId, {
      ...settings,
      message_retention_seconds,
    });
  },
  async commitAll(model, except) {
    for (const client of clients) {
      if (client !== except && model.isInTransaction(client)) {
        await sessions[client].query('commit');
        model.commit(client);
      }
    }
  },
  expire: async (model, limit, isDeadLetterQueueFirst) =>
    model.expire(limit, isDeadLetterQueueFirst),
  waitsMs: [0, 1, 999, 1_000, 30_000, 60_000, hourMs, 12 * hourMs],
});
const { command } = harness;

async function deadIn(client: Connection, real: Real): Promise<string[]> {
  return (await deadLettersIn(client, real)).sort();
}

/** Receives as a client does, and lets the model judge the answer. */
async function receiveAndJudge(
  client: ClientName,
  model: StandardQueueModel,
  real: Real,
  options: { limit: number; visibilityTimeoutSeconds?: number | undefined; inFlightLimit?: number },
): Promise<void> {
  const before = new Set(await deadIn(sessions[client], real));
  const now = new Date(model.nowMs);
  const received = await receive(sessions[client], real.queueId, {
    ...options,
    now,
    path: pathOf(client),
  });
  const answer = received.map((message) => ({
    ...message,
    sentAtMs: message.sentAt.getTime(),
    firstReceivedAtMs: message.firstReceivedAt.getTime(),
  }));
  const moved = (await deadIn(sessions[client], real)).filter((id) => !before.has(id));
  const headroom = model.headroom(client, options.inFlightLimit ?? inFlightQuota);
  const limit = Math.min(options.limit, headroom);
  model.receive(client, limit, options.visibilityTimeoutSeconds, answer, moved);
  // With a timeout of zero, a receive can exhaust a message that only the next receive meets.
  const timeout = options.visibilityTimeoutSeconds ?? model.settings.visibility_timeout_seconds;
  const hasMetAll = answer.length < limit && (answer.length === 0 || timeout > 0);
  if (model.defersDeadLetters && !model.isInTransaction(client) && hasMetAll) {
    // Only what the receive has asked for, and at the same level.
    await finishPendingReceives(sessions[client], now);
    model.finishReceive((await deadIn(sessions[client], real)).filter((id) => !before.has(id)));
  }
}

const anyClient = fc.constantFrom(...clients);

function pickHandle(model: StandardQueueModel, index: number): string {
  const { handles } = model;
  // From the latest, where most of what can go wrong is.
  return handles[handles.length - 1 - (index % handles.length)] ?? '';
}

function canUseHandles(
  model: StandardQueueModel,
  client: ClientName,
  indexes: readonly number[],
): boolean {
  return (
    model.handles.length > 0 &&
    indexes.every((index) => !model.isLocked(client, pickHandle(model, index)))
  );
}

const sends = fc
  .tuple(
    anyClient,
    fc.array(fc.constantFrom(undefined, 0, 1, 60, 900), { minLength: 1, maxLength: 3 }),
    fc.array(fc.constantFrom('', 'g:', 'g:', 'h:'), { minLength: 3, maxLength: 3 }),
  )
  .map(([client, delays, groups]) =>
    command({
      client,
      text: `${client} sends with delays ${delays.map((delay) => delay ?? 'of the queue')} and groups ${groups}`,
      async run(model, real, now) {
        const bodies = delays.map((_delay, index) => groups[index] + randomUUID());
        const options = { delaysSeconds: delays, groupIds: bodies.map(groupOf), now };
        const ids = await send(sessions[client], real.queueId, bodies, options);
        const sent = bodies.map((body, index) => ({ messageId: requireDefined(ids[index]), body }));
        model.send(client, sent, delays);
      },
    }),
  );

const receives = fc
  .tuple(
    anyClient,
    fc.integer({ min: 1, max: 4 }),
    fc.constantFrom(undefined, 0, 1, 30, 43_200),
    fc.constantFrom(inFlightQuota, inFlightQuota, 2, 5),
  )
  .map(([client, limit, visibilityTimeoutSeconds, inFlightLimit]) =>
    command({
      client,
      text: `${client} receives ${limit} for ${visibilityTimeoutSeconds ?? "the queue's timeout"}, in-flight limit ${inFlightLimit}`,
      // An error would end the transaction.
      isPossible: (model) => !model.isInTransaction(client) || inFlightLimit === inFlightQuota,
      async run(model, real, now) {
        const options = { limit, visibilityTimeoutSeconds, inFlightLimit, now };
        if (model.isPaused) {
          expect(await receive(sessions[client], real.queueId, options)).toEqual([]);
          return;
        }
        const headroom = model.headroom(client, inFlightLimit);
        if (headroom <= 0) {
          await expect(receive(sessions[client], real.queueId, options)).rejects.toMatchObject({
            code: 'TQ002',
          });
          return;
        }
        await receiveAndJudge(client, model, real, options);
      },
    }),
  );

const finishes = fc.constant(
  command({
    text: 'finish a receive',
    async run(model, real, now) {
      const before = new Set(await deadIn(database.pool, real));
      await finishReceive(database.pool, real.queueId, now);
      const dead = await deadIn(database.pool, real);
      model.finishReceive(dead.filter((id) => !before.has(id)));
    },
  }),
);

const deletes = fc.tuple(anyClient, anyHandles).map(([client, indexes]) =>
  command({
    client,
    text: `${client} deletes by handles ${indexes} from the last`,
    isPossible: (model) => canUseHandles(model, client, indexes),
    async run(model, real) {
      const handles = indexes.map((index) => pickHandle(model, index));
      const outcomes = await deleteMessages(
        sessions[client],
        real.queueId,
        handles,
        pathOf(client),
      );
      expect(outcomes).toEqual(model.delete(client, handles));
    },
  }),
);

const deadLetters = fc.tuple(anyClient, fc.nat({ max: 10 })).map(([client, index]) =>
  command({
    client,
    text: `${client} dead-letters by handle ${index} from the last`,
    isPossible: (model) => canUseHandles(model, client, [index]),
    async run(model, real, now) {
      const handle = pickHandle(model, index);
      const outcome = await deadLetter(sessions[client], real.queueId, handle, now);
      expect(outcome).toBe(model.deadLetter(client, handle));
    },
  }),
);

const failures = fc
  .tuple(anyClient, fc.nat({ max: 3 }), fc.constantFrom(null, 0, 1, 900))
  .map(([client, index, seconds]) =>
    command({
      client,
      text: `${client} fails for ${seconds} by handle ${index} from the last`,
      isPossible: (model) => canUseHandles(model, client, [index]),
      async run(model, real, now) {
        const handle = pickHandle(model, index);
        const outcome = await failMessage(sessions[client], real.queueId, handle, seconds, now);
        expect(outcome).toBe(model.fail(client, handle, seconds));
      },
    }),
  );

const releases = fc
  .tuple(anyClient, anyHandles, fc.constantFrom(0, 0, 1, 900))
  .map(([client, indexes, seconds]) =>
    command({
      client,
      text: `${client} releases for ${seconds} by handles ${indexes} from the last`,
      isPossible: (model) => canUseHandles(model, client, indexes),
      async run(model, real, now) {
        const handles = indexes.map((index) => pickHandle(model, index));
        const count = await releaseMessages(sessions[client], real.queueId, handles, seconds, now);
        expect(count).toBe(model.release(client, handles, seconds));
      },
    }),
  );

const expeditings = fc.tuple(anyClient, fc.nat(255)).map(([client, mask]) =>
  command({
    client,
    text: `${client} expedites by mask ${mask}`,
    async run(model, real, now) {
      const stored = await storedIn(sessions[client], real.queueId);
      const ids = pick(stored, mask).map(({ message_id }) => message_id);
      const outcomes = await expedite(sessions[client], real.queueId, ids, now);
      expect(outcomes).toEqual(ids.map((id) => model.expedite(client, id)));
    },
  }),
);

const discards = fc
  .tuple(anyClient, fc.nat(255), fc.constantFrom('discard', 'cancel'))
  .map(([client, mask, action]) =>
    command({
      client,
      text: `${client} ${action}s by mask ${mask}`,
      async run(model, real, now) {
        const stored = await storedIn(sessions[client], real.queueId);
        const ids = pick(stored, mask).map(({ message_id }) => message_id);
        const options = { now, isAutocommit: false };
        const outcomes = await repair(sessions[client], action, real.queueId, ids, options);
        expect(outcomes).toEqual(ids.map((id) => model.discard(client, id, action === 'cancel')));
      },
    }),
  );

const redrives = fc.nat(255).map((mask) =>
  command({
    text: `redrive by mask ${mask}`,
    async run(model, real, now) {
      // The model sorts them by their random IDs, which a seed would not reproduce.
      const stored = await storedIn(database.pool, real.deadLetterQueueId);
      const ids = pick(stored, mask).map(({ message_id }) => message_id);
      const options = { now, isAutocommit: false };
      const redrive = () => repair(database.pool, 'redrive', real.deadLetterQueueId, ids, options);
      model.redrive(ids, await harness.arrivalsDuring(real, redrive));
    },
  }),
);

const changes = fc
  .tuple(anyClient, anyHandles, fc.constantFrom(0, 0, 5, 30, 43_195, 43_200))
  .map(([client, indexes, timeoutSeconds]) =>
    command({
      client,
      text: `${client} changes visibility to ${timeoutSeconds} by handles ${indexes} from the last`,
      isPossible: (model) => canUseHandles(model, client, indexes),
      async run(model, real, now) {
        const entries = indexes.map((index, position) => ({
          receiptHandle: pickHandle(model, index),
          timeoutSeconds: timeoutSeconds + position,
        }));
        const outcomes = await changeVisibility(sessions[client], real.queueId, entries, now);
        expect(outcomes).toEqual(model.changeVisibility(client, entries));
      },
    }),
  );

const transactions = fc
  .tuple(anyClient, fc.constantFrom('begin', 'commit', 'rollback'))
  .map(([client, verb]) =>
    command({
      client,
      text: `${client}: ${verb}`,
      isPossible: (model) => model.isInTransaction(client) === (verb !== 'begin'),
      async run(model) {
        await sessions[client].query(verb);
        model[verb](client);
      },
    }),
  );

const rescans = fc.constant(
  command({
    text: 'rescan',
    async run() {
      expect(await rescanLowWaterMarks(database.pool)).toEqual([]);
    },
  }),
);

const reconfigurations = anySettings.map((settings) =>
  command({
    text: `set ${JSON.stringify(settings)}`,
    async run(model, real) {
      model.settings = await harness.configure(real, settings);
    },
  }),
);

const countings = anyClient.map((client) =>
  command({
    client,
    text: `${client} counts`,
    async run(model, real, now) {
      expect(await countMessages(sessions[client], real.queueId, now)).toEqual(
        model.counts(client),
      );
      const dead = model.dead(client);
      expect(await deadIn(sessions[client], real)).toEqual(dead);
      await expectDeadLetterCount(sessions[client], real, now, dead.length);
    },
  }),
);

const { waits, advances, expiries, clearings, purges, pauses, groupPauses, skips } =
  harness.commonCommands();
const commands = [
  sends,
  sends,
  receives,
  receives,
  receives,
  finishes,
  deletes,
  deadLetters,
  deadLetters,
  changes,
  transactions,
  transactions,
  waits,
  waits,
  advances,
  advances,
  advances,
  rescans,
  expiries,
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
  countings,
];

/** After everything: whoever waits long enough gets all that is left. */
async function receiveTheRest(model: StandardQueueModel, real: Real): Promise<void> {
  while (model.isMoving) {
    await harness.runTask(model, real, 500);
  }
  for (const passedMs of [0, 900_000, 12 * hourMs]) {
    model.nowMs += passedMs;
    const now = new Date(model.nowMs);
    await advanceCommitHorizon(database.pool, now);
    expect(await countMessages(database.pool, real.queueId, now)).toEqual(model.counts('ann'));
    await receiveAndJudge('ann', model, real, { limit: 1_000 });
  }
  await harness.expire(model, real, 1_000);
  const now = new Date(model.nowMs);
  await real.elsewhere?.transfer(now);
  const dead = await receive(
    real.elsewhere ? other.pool : sessions.ann,
    real.elsewhere?.to ?? real.deadLetterQueueId,
    { limit: 1_000, now },
  );
  expect(dead.map(({ messageId }) => messageId).sort()).toEqual(model.dead('ann'));
}

harness.test('standard', {
  commands,
  redrives,
  maxCommands: 80,
  fullRuns: { here: 133, elsewhere: 40 },
  receiveTheRest,
});
