import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import type { Message } from '../../../../src/client/index.ts';
import { startConsumer } from '../../../support/consuming.ts';

/** Its one message arrives in the next turn of the event loop. */
function sourceOf(body: string) {
  const messages = [{ body, messageId: body, receiptHandle: body, receiveCount: 1 } as Message];
  return {
    queueName: 'jobs',
    receiveLimit: 10,
    deadLetter: async () => true,
    receive: () => nextTurn(messages.splice(0)),
    delete: async () => [true],
    changeVisibility: async () => [true],
  };
}

it('lets the event loop turn between the blocking handlers of several consumers', async () => {
  const now = performance.now.bind(performance);
  let blockedMs = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => now() + blockedMs);
  onTestFinished(() => clock.mockRestore());
  let isSameTurn = false;
  const startsInSameTurn: boolean[] = [];
  const handler = async () => {
    startsInSameTurn.push(isSameTurn);
    isSameTurn = true;
    setImmediate(() => {
      isSameTurn = false;
    });
    blockedMs += 600;
  };
  const deleted = ['a', 'b', 'c'].map((body) =>
    startConsumer({ source: sourceOf(body), handler }).saw(`deleted ${body}`),
  );
  await Promise.all(deleted);
  expect(startsInSameTurn).toEqual([false, false, false]);
});
