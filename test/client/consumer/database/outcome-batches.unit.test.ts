import { expect, it, onTestFinished, vi } from 'vitest';
import { OutcomeBatches } from '../../../../src/client/consumer/database/outcome-batches.ts';
import { statements } from '../../../../src/client/requests/statements.ts';

it.each([
  { roundTripMs: 70, workMs: 1, largest: 20 },
  { roundTripMs: 1, workMs: 30, largest: 7 },
  { roundTripMs: 1, workMs: 250, largest: 1 },
])('batches up to $largest calls of $workMs ms each', async ({ roundTripMs, workMs, largest }) => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const single = statements.failMessage.trim();
  const sizes: number[] = [];
  const executor = {
    async query(text: string, [list]: unknown[]) {
      const size = text === single ? 1 : JSON.parse(String(list)).length;
      sizes.push(size);
      await new Promise((resolve) => setTimeout(resolve, roundTripMs + size * workMs));
      return { rows: Array(size).fill({}) };
    },
  };
  let line = Promise.resolve();
  function take(work: () => Promise<void>) {
    line = line.then(work);
    return line;
  }
  const batches = new OutcomeBatches({ take, executor: () => executor });
  const { query } = batches.wrap(executor, new AbortController().signal);
  const calls = Array.from({ length: 100 }, () => query(single, []));
  await Promise.all([...calls, vi.runAllTimersAsync()]);
  expect(Math.max(...sizes)).toBe(largest);
});
