import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Stagger } from '../../../../src/client/consumer/running/event-loop.ts';

/** The clock moves and a gap ends only when the test says so. Each step returns how many handlers have started. */
function openStagger() {
  const sleepers: (() => void)[] = [];
  const stagger = new Stagger(() => new Promise((resolve) => sleepers.push(resolve)));
  let nowMs = 1_000;
  let started = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  onTestFinished(() => clock.mockRestore());
  async function countStarted(): Promise<number> {
    await nextTurn();
    await nextTurn();
    return started;
  }
  return {
    add(count: number): Promise<number> {
      for (let index = 0; index < count; index += 1) {
        void stagger.wait().then(() => {
          started += 1;
        });
      }
      return countStarted();
    },
    async endGaps(count: number, durationMs: number): Promise<number> {
      for (let index = 0; index < count; index += 1) {
        nowMs += durationMs;
        for (const wake of sleepers.splice(0)) {
          wake();
        }
        await countStarted();
      }
      return started;
    },
    endHandler(durationMs: number): Promise<number> {
      stagger.onEnd(nowMs - durationMs);
      return countStarted();
    },
  };
}

it('starts one handler at once, and another after each gap', async () => {
  const { add, endGaps } = openStagger();
  expect(await add(40)).toBe(1);
  expect(await endGaps(30, 30)).toBe(31);
});

it('ends a gap early after a quick handler, but not after a slow one', async () => {
  const { add, endHandler } = openStagger();
  await add(3);
  expect(await endHandler(500)).toBe(1);
  expect(await endHandler(499)).toBe(2);
});

it('leaves no gaps while 20 handlers start within half a second', async () => {
  const { add, endGaps } = openStagger();
  await add(40);
  expect(await endGaps(19, 10)).toBe(20);
  expect(await endGaps(1, 10)).toBe(40);
  await endGaps(1, 500);
  expect(await add(5)).toBe(41);
});
