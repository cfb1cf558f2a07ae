import { EventEmitter } from 'node:events';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { Delivery } from '../../../../src/client/consumer/delivery.ts';
import { Reporter } from '../../../../src/client/consumer/monitoring/reporter.ts';
import { Heartbeat } from '../../../../src/client/consumer/running/heartbeat.ts';
import type { VisibilityRequest } from '../../../../src/client/consumer/source.ts';
import { highestLimitSeconds } from '../../../../src/client/handlers/errors.ts';
import type { Message } from '../../../../src/client/index.ts';

const visibilityTimeout = 30;
const hourMs = 3_600_000;

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
});
afterEach(() => {
  vi.useRealTimers();
});

/** Nothing of a message matters here but which it is. */
const message = (receiptHandle: string): Message => ({
  messageId: receiptHandle,
  receiptHandle,
  body: '',
  messageAttributes: {},
  receiveCount: 1,
  sentAt: new Date(0),
  firstReceivedAt: new Date(0),
  senderId: undefined,
  messageGroupId: undefined,
  messageDeduplicationId: undefined,
  sequenceNumber: undefined,
  traceHeader: undefined,
  deadLetterQueueSourceArn: undefined,
});

function openHeartbeat(answer: (changes: readonly VisibilityRequest[]) => Promise<boolean[]>) {
  const errors: unknown[] = [];
  const changeVisibility = vi.fn(answer);
  const scope = {
    source: { changeVisibility },
    settings: { visibilityTimeout, heartbeatIntervalMs: 10_000 },
    reporter: { error: (error: unknown) => errors.push(error) },
    calls: { run: (call: () => unknown) => call() },
  };
  const heartbeat = new Heartbeat(scope as never, { observe: (call: unknown) => call } as never);
  const receive = (name: string, limitSeconds?: number) => {
    const delivery = new Delivery(
      message(name),
      performance.now(),
      visibilityTimeout,
      limitSeconds,
    );
    const told = Object.assign(delivery, { wasLost: false });
    delivery.onLost = () => {
      told.wasLost = true;
    };
    heartbeat.add([delivery]);
    return told;
  };
  return { heartbeat, changeVisibility, errors, receive };
}

const allThere = async (changes: readonly VisibilityRequest[]) => changes.map(() => true);

describe('The heartbeat', () => {
  it('does not extend messages that are handled within an interval', async () => {
    const { heartbeat, changeVisibility, receive } = openHeartbeat(allThere);
    const delivery = receive('quick');
    await vi.advanceTimersByTimeAsync(9_000);
    heartbeat.remove([delivery]);
    await vi.advanceTimersByTimeAsync(60_000);
    expect(changeVisibility).not.toHaveBeenCalled();
    expect(vi.getTimerCount()).toBe(0);
  });

  it('does not shorten the timeout of a message that was hidden for longer', async () => {
    const { heartbeat, changeVisibility } = openHeartbeat(allThere);
    heartbeat.add([new Delivery(message('slow'), performance.now(), 90)]);
    await vi.advanceTimersByTimeAsync(59_000);
    expect(changeVisibility).not.toHaveBeenCalled();
    await vi.advanceTimersByTimeAsync(6_000);
    expect(changeVisibility).toHaveBeenCalledTimes(1);
  });

  it('extends all messages that are due in one call, well before they become visible', async () => {
    const { changeVisibility, receive } = openHeartbeat(allThere);
    receive('a');
    receive('b');
    await vi.advanceTimersByTimeAsync(15_000);
    expect(changeVisibility).toHaveBeenCalledTimes(1);
    expect(changeVisibility.mock.calls[0]?.[0].map((change) => change.visibilityTimeout)).toEqual([
      30, 30,
    ]);
  });

  it('stops extending when the 12 hours of SQS are over, and aborts the handler then', async () => {
    const { changeVisibility, receive } = openHeartbeat(allThere);
    const startedAtMs = performance.now();
    const delivery = receive('endless');
    await vi.advanceTimersByTimeAsync(12 * hourMs - 60_000);
    expect(delivery.wasLost).toBe(false);
    await vi.advanceTimersByTimeAsync(70_000);
    expect(delivery.wasLost).toBe(true);
    const beyond = changeVisibility.mock.calls.filter(
      ([changes], call) =>
        (changes[0]?.visibilityTimeout ?? 0) * 1000 +
          // A beat comes every ten seconds: this is an upper bound of when the call was.
          call * 10_000 >
        12 * hourMs + startedAtMs,
    );
    expect(beyond).toEqual([]);
    expect(vi.getTimerCount()).toBe(0);
  });

  it.each([12, 13])('extends until a source refuses after %i hours', async (hours) => {
    const limitMs = performance.now() + hours * hourMs;
    const { receive } = openHeartbeat(async (changes) =>
      changes.map((change) => performance.now() + change.visibilityTimeout * 1000 <= limitMs),
    );
    const delivery = receive('endless', highestLimitSeconds);
    await vi.advanceTimersByTimeAsync(hours * hourMs - 1_000);
    expect(delivery.wasLost).toBe(false);
    await vi.advanceTimersByTimeAsync(1_000);
    expect(delivery.wasLost).toBe(true);
  });

  it.each([
    { limit: 12, outage: 99, cause: /for 12 h, .* TRUNKLINE_VISIBILITY_TIMEOUT_LIMIT_SECONDS/ },
    { limit: 14, outage: 99, cause: /for 14 h, .* TRUNKLINE_VISIBILITY_TIMEOUT_LIMIT_SECONDS/ },
    { limit: 12, outage: 11, cause: /option visibilityTimeout/ },
    { limit: 14, outage: 13, cause: /option visibilityTimeout/ },
  ])(
    'logs the cause of a loss, with a limit of $limit hours and an outage after $outage',
    async ({ limit, outage, cause }) => {
      const startMs = performance.now();
      const { receive } = openHeartbeat(async (changes) => {
        const heldMs = performance.now() - startMs;
        if (heldMs > outage * hourMs) {
          throw new Error('The source is down.');
        }
        return changes.map((change) => heldMs + change.visibilityTimeout * 1000 <= limit * hourMs);
      });
      const delivery = receive('endless', highestLimitSeconds);
      await vi.advanceTimersByTimeAsync(15 * hourMs);
      const printed = vi.spyOn(console, 'error').mockImplementation(() => {});
      onTestFinished(() => printed.mockRestore());
      new Reporter(new EventEmitter(), {}, visibilityTimeout).stale(delivery);
      expect(printed.mock.calls.join()).toMatch(cause);
    },
  );

  it('aborts the handler of a message that is gone, and extends the others', async () => {
    const { changeVisibility, receive } = openHeartbeat(async (changes) =>
      changes.map((change) => change.message.messageId !== 'gone'),
    );
    const gone = receive('gone');
    const there = receive('there');
    await vi.advanceTimersByTimeAsync(40_000);
    expect(gone.wasLost).toBe(true);
    expect(there.wasLost).toBe(false);
    expect(changeVisibility.mock.lastCall?.[0].map((change) => change.message.messageId)).toEqual([
      'there',
    ]);
  });

  it('continues after a call that gets no response', async () => {
    const { changeVisibility, receive } = openHeartbeat(allThere);
    changeVisibility.mockReturnValueOnce(new Promise(() => {}));
    const delivery = receive('slow');
    await vi.advanceTimersByTimeAsync(120_000);
    expect(delivery.isLost(performance.now())).toBe(false);
  });

  it('aborts a handler the moment its visibility timeout expires, even if every call hangs', async () => {
    const { receive } = openHeartbeat(() => new Promise(() => {}));
    receive('first');
    await vi.advanceTimersByTimeAsync(1_234);
    const delivery = receive('between two beats');
    await vi.advanceTimersByTimeAsync(29_999);
    expect(delivery.wasLost).toBe(false);
    await vi.advanceTimersByTimeAsync(1);
    expect(delivery.wasLost).toBe(true);
  });

  it('reports failed calls, and aborts handlers only when the visibility timeout has passed', async () => {
    let isDown = true;
    const { errors, receive } = openHeartbeat(async (changes) => {
      if (isDown) {
        throw new Error('no database');
      }
      return changes.map(() => true);
    });
    const saved = receive('saved');
    await vi.advanceTimersByTimeAsync(22_000);
    expect(errors.length).toBeGreaterThan(1);
    isDown = false;
    await vi.advanceTimersByTimeAsync(30_000);
    expect(saved.wasLost).toBe(false);
    isDown = true;
    await vi.advanceTimersByTimeAsync(45_000);
    expect(saved.wasLost).toBe(true);
  });
});
