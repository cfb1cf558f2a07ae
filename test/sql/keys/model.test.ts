import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { advanceCommitHorizon, expireMessages } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { runLength } from '../../support/run-length.ts';
import { openSession } from '../../support/sessions.ts';
import {
  countMessages,
  createQueue,
  deleteMessages,
  deleteQueue,
  purgeQueue,
  receive,
} from '../../support/standard-calls.ts';

const database = useDatabase();
const retentionSeconds = 300;
const queueDelaySeconds = 7;
const timeoutSeconds = 30;

/** Times are in seconds. */
interface Stored {
  id: string;
  key: string;
  body: string;
  sentAt: number;
  firstSentAt: number;
  visibleAt: number;
  maxDelay: number | null;
  isReceived: boolean;
  /** The receipt handle of a receive that has not been answered. */
  handle?: string | undefined;
  /** Whether a job's send has stored it last, so that its key addresses it until it leaves the queue. */
  isJob: boolean;
  isSuperseded?: boolean;
}

const key = fc.constantFrom('a', 'b');
const isUndone = fc.constantFrom(false, false, false, true);
const sends = fc.record({
  name: fc.constant('send' as const),
  key,
  kind: fc.constantFrom('keep', 'replace', 'job', 'job'),
  delay: fc.constantFrom(null, 0, 20, 60),
  maxDelay: fc.constantFrom(null, null, 0, 30, 70),
  isUndone,
});
const steps = fc.oneof(
  { weight: 6, arbitrary: sends },
  fc.record({
    name: fc.constant('cancel' as const),
    key,
    isJob: fc.boolean(),
    takesInFlight: fc.boolean(),
    isUndone,
  }),
  {
    weight: 3,
    arbitrary: fc.record({
      name: fc.constant('fail' as const),
      retryIn: fc.constantFrom(0, 20, 100),
      isUndone,
    }),
  },
  {
    weight: 4,
    arbitrary: fc.record({
      name: fc.constant('receive' as const),
      deletes: fc.constantFrom(false, false, true),
      isUndone,
    }),
  },
  {
    weight: 4,
    arbitrary: fc.record({
      name: fc.constant('wait' as const),
      seconds: fc.constantFrom(1, 15, 15, 40, 160, 301),
    }),
  },
  { weight: 2, arbitrary: fc.record({ name: fc.constant('maintain' as const) }) },
  fc.record({ name: fc.constant('purge' as const) }),
);

/** Single steps rarely line up like this: a job is running or retrying when its key is sent again or canceled. */
const episodes = fc
  .tuple(sends, fc.boolean(), steps, sends)
  .map(([first, failsFirst, between, last]) => {
    const job = { key: first.key, kind: 'job', isUndone: false } as const;
    const fail = { name: 'fail', retryIn: 100, isUndone: false } as const;
    return [
      { ...first, ...job, delay: 0 },
      { name: 'receive', deletes: false, isUndone: false } as const,
      ...(failsFirst ? [fail] : []),
      between,
      { ...last, ...job },
      fail,
    ];
  });
const runs = fc
  .array(fc.oneof({ weight: 7, arbitrary: steps.map((step) => [step]) }, episodes), {
    maxLength: 30,
    size: 'max',
  })
  .map((parts) => parts.flat());

it('does what the model of keyed messages does', { timeout: 300_000 }, async () => {
  const client = await openSession(database);
  // The commit horizon never goes back, so each run begins where the one before ended.
  let now = Date.UTC(2030, 0) / 1000;
  const at = () => new Date(now * 1000);

  const property = fc.property(runs, async (run) => {
    let queueId = await createQueue(client, {
      message_retention_seconds: retentionSeconds,
      delay_seconds: queueDelaySeconds,
      visibility_timeout_seconds: timeoutSeconds,
    });
    let model: Stored[] = [];
    const isRunning = ({ handle, visibleAt }: Stored) => handle !== undefined && visibleAt > now;
    const isLive = ({ sentAt }: Stored) => sentAt > now - retentionSeconds;
    const isAddressed = (stored: Stored, key: string) =>
      stored.key === key && stored.isJob && isLive(stored);
    function supersede(key: string): void {
      for (const stored of model.filter((each) => isAddressed(each, key) && each.isReceived)) {
        stored.isSuperseded = true;
      }
    }
    /** Using a key removes its expired message. */
    function waitingFor(key: string): Stored | undefined {
      model = model.filter((stored) => stored.key !== key || stored.isReceived || isLive(stored));
      return model.find((stored) => stored.key === key && !stored.isReceived);
    }

    try {
      for (const [index, step] of run.entries()) {
        const before = structuredClone(model);
        const isUndone = 'isUndone' in step && step.isUndone;
        if (isUndone) {
          await client.query('begin');
        }
        if (step.name === 'send') {
          const { key, kind, maxDelay } = step;
          const replaces = kind !== 'keep';
          const body = String(index);
          const { rows } = await client.query(
            `select * from trunkline._store_keyed_message(
              trunkline._require_queue($1), $2,
              trunkline._message_batch(array[$3], p_delays_seconds => array[$4::bigint]), $5, $6, $7
            )`,
            [queueId, key, body, step.delay, replaces, maxDelay, at()],
          );
          const waiting = waitingFor(key);
          const outcome = waiting ? (replaces ? 'replaced' : 'kept') : 'sent';
          const id = waiting?.id ?? rows[0].message_id;
          expect(rows).toEqual([{ message_id: id, outcome }]);
          const stored = waiting ?? ({ id, key, firstSentAt: now, isReceived: false } as Stored);
          if (outcome !== 'kept') {
            stored.maxDelay = maxDelay ?? stored.maxDelay;
            stored.visibleAt = Math.min(
              now + (step.delay ?? queueDelaySeconds),
              stored.firstSentAt + (stored.maxDelay ?? Number.POSITIVE_INFINITY),
            );
            stored.body = body;
          }
          stored.sentAt = now;
          stored.isJob = kind === 'job';
          if (stored.isJob) {
            await client.query(
              'select trunkline._supersede_retries(trunkline._require_queue($1), $2, $3)',
              [queueId, key, at()],
            );
            model = model.filter(
              (each) => !(isAddressed(each, key) && each.isReceived && !isRunning(each)),
            );
            supersede(key);
          }
          model.push(...(waiting ? [] : [stored]));
        } else if (step.name === 'cancel' && step.isJob) {
          const { rows } = await client.query(
            'select trunkline._cancel_unfinished_messages(trunkline._require_queue($1), $2, $3, $4) as outcome',
            [queueId, step.key, step.takesInFlight, at()],
          );
          const waiting = waitingFor(step.key);
          const kept = model.filter(
            (each) =>
              each !== waiting &&
              (!isAddressed(each, step.key) || (isRunning(each) && !step.takesInFlight)),
          );
          expect(rows).toEqual([
            { outcome: kept.length < model.length ? 'discarded' : 'not_found' },
          ]);
          model = kept;
          supersede(step.key);
        } else if (step.name === 'fail') {
          for (const stored of model.filter((each) => each.handle && isLive(each))) {
            await client.query(
              `select trunkline._fail_message(trunkline._require_queue($1), $2, 'error', $3, $4)`,
              [queueId, stored.handle, step.retryIn, at()],
            );
            Object.assign(stored, { handle: undefined, visibleAt: now + step.retryIn });
            if (stored.isSuperseded) {
              model = model.filter((each) => each !== stored);
            }
          }
        } else if (step.name === 'cancel') {
          const { rows } = await client.query(
            'select trunkline._cancel_keyed_message(trunkline._require_queue($1), $2, $3) as found',
            [queueId, step.key, at()],
          );
          const waiting = waitingFor(step.key);
          expect(rows).toEqual([{ found: waiting !== undefined }]);
          model = model.filter((stored) => stored !== waiting);
        } else if (step.name === 'receive') {
          const received = await receive(client, queueId, { limit: 100, now: at() });
          const due = model.filter((stored) => stored.visibleAt <= now && isLive(stored));
          expect(received.map(({ messageId, body }) => `${messageId} ${body}`).sort()).toEqual(
            due.map(({ id, body }) => `${id} ${body}`).sort(),
          );
          for (const stored of due) {
            const handle = received.find(({ messageId }) => messageId === stored.id)?.receiptHandle;
            Object.assign(stored, { isReceived: true, handle, visibleAt: now + timeoutSeconds });
          }
          if (step.deletes) {
            const handles = received.map(({ receiptHandle }) => receiptHandle);
            await deleteMessages(client, queueId, handles);
            model = model.filter((stored) => !due.includes(stored));
          }
        } else if (step.name === 'wait') {
          now += step.seconds;
        } else if (step.name === 'maintain') {
          await client.query('select trunkline._reap_message_keys(100, null, $1)', [at()]);
          await advanceCommitHorizon(client, at());
          await advanceCommitHorizon(client, at());
          await expireMessages(client, 100, at());
          model = model.filter(isLive);
        } else {
          now += 61;
          queueId = await purgeQueue(client, queueId, at());
          model = [];
        }
        if (isUndone) {
          await client.query('rollback');
          model = before;
        }
        const hidden = model.filter(({ visibleAt }) => visibleAt > now);
        const inFlight = hidden.filter(({ isReceived }) => isReceived).length;
        expect(await countMessages(client, queueId, at())).toEqual({
          visible: model.length - hidden.length,
          inFlight,
          delayed: hidden.length - inFlight,
        });
      }
    } finally {
      await client.query('rollback');
      await deleteQueue(client, queueId, at());
    }
  });
  await fc.assert(property, { numRuns: runLength({ quick: 25, full: 150 }) });
});
