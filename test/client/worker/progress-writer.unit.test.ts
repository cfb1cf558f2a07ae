import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { z } from 'zod';
import { ProgressWriter } from '../../../src/client/worker/progress-writer.ts';

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] }));
afterEach(() => void vi.useRealTimers());

function open(schema: z.ZodType = z.number()) {
  const store = vi.fn(async (_reports: object, _signal: AbortSignal) => true);
  const writer = new ProgressWriter('job', schema, store);
  const controller = new AbortController();
  const begin = (handle: string) => writer.begin(handle, controller.signal);
  const written = () => store.mock.calls.map(([reports]) => reports);
  return { store, writer, controller, begin, written };
}

it('writes the first value at once, and then the latest changes once a second', async () => {
  const { begin, written } = open();
  const [first, second] = [begin('first'), begin('second')];
  for (let elapsedMs = 0; elapsedMs < 2_500; elapsedMs += 100) {
    first.report(elapsedMs);
    second.report(1);
    await vi.advanceTimersByTimeAsync(100);
  }
  await vi.advanceTimersByTimeAsync(5_000);
  expect(written()).toEqual([
    { first: '0', second: '1' },
    { first: '900' },
    { first: '1900' },
    { first: '2400' },
  ]);
  expect(vi.getTimerCount()).toBe(0);
});

it('repeats a write that has failed', async () => {
  const { store, begin, written } = open();
  store.mockRejectedValueOnce(new Error('The connection was lost.'));
  begin('a').report(1);
  await vi.advanceTimersByTimeAsync(5_000);
  expect(written()).toEqual([{ a: '1' }, { a: '1' }]);
});

it('drops a value that JSON empties, unless the schema drops that member', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  const { begin, written } = open(z.object({ done: z.unknown() }));
  begin('emptied').report({ done: new Set([1]) });
  begin('whole').report({ done: 1, seen: new Set([1]) });
  await vi.advanceTimersByTimeAsync(5_000);
  expect(written()).toEqual([{ whole: '{"done":1,"seen":{}}' }]);
  expect(warn.mock.calls[0]?.[0]).toContain('done: JSON leaves out the content of a Set');
  warn.mockRestore();
});

it('writes nothing for a handler that has ended or was aborted', async () => {
  const { controller, begin, written } = open();
  const [ended, aborted] = [begin('ended'), begin('aborted')];
  ended.report(1);
  ended.end();
  ended.report(2);
  await vi.advanceTimersByTimeAsync(5_000);
  aborted.report(1);
  controller.abort();
  aborted.report(2);
  await vi.advanceTimersByTimeAsync(5_000);
  expect(written()).toEqual([]);
});

it('starts no write while one hangs, and aborts that one at a stop', async () => {
  const { store, writer, controller, begin } = open();
  store.mockReturnValue(new Promise(() => {}));
  const { report } = begin('a');
  for (const value of [1, 2]) {
    report(value);
    await vi.advanceTimersByTimeAsync(2_000);
  }
  controller.abort();
  await Promise.all([writer.settle(), vi.advanceTimersByTimeAsync(5_000)]);
  expect(store.mock.calls.map(([, signal]) => signal.aborted)).toEqual([true]);
});
