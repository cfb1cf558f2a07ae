import { expect, it, onTestFinished, vi } from 'vitest';
import { OutcomeBatches } from '../../../../src/client/consumer/database/outcome-batches.ts';
import { statements } from '../../../../src/client/requests/statements.ts';

it.each([
  { fitting: 20, expected: [1, 20, 9] },
  { fitting: 6, expected: [1, 20, 12, 12, 11, 5] },
])(
  'runs calls once and in order if a batch has time for $fitting',
  async ({ fitting, expected }) => {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const single = statements.failMessage.trim();
    const sizes: number[] = [];
    const ran: string[] = [];
    const executor = {
      async query(text: string, [list]: unknown[]) {
        const calls: string[] = text === single ? [list] : JSON.parse(String(list)).flat();
        sizes.push(calls.length);
        ran.push(...calls.slice(0, fitting));
        await new Promise((resolve) => setTimeout(resolve, 300));
        return { rows: calls.map((call, index) => ({ result: index < fitting ? call : null })) };
      },
    };
    let line = Promise.resolve();
    function take(work: () => Promise<void>) {
      line = line.then(work);
      return line;
    }
    const batches = new OutcomeBatches({ take, executor: () => executor });
    const { query } = batches.wrap(executor, new AbortController().signal);
    const names = Array.from({ length: 30 }, (_, index) => String(index));
    const responses = Promise.all(names.map((name) => query(single, [name])));
    await vi.runAllTimersAsync();
    expect(await responses).toEqual(names.map((result) => ({ rows: [{ result }] })));
    expect([ran, sizes]).toEqual([names, expected]);
  },
);

it('batches only calls of one statement, each with its own parameters and result', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const sizes: number[] = [];
  const functionIn = (text: string) => /trunkline\.\w*(fail|release)\w*/.exec(text)?.[0];
  const executor = {
    async query(text: string, values: unknown[]) {
      const calls: unknown[][] = values.length > 1 ? [values] : JSON.parse(String(values[0]));
      sizes.push(calls.length);
      await new Promise((resolve) => setTimeout(resolve, 300));
      return { rows: calls.map((call) => ({ result: [functionIn(text), ...call] })) };
    },
  };
  let line = Promise.resolve();
  function take(work: () => Promise<void>) {
    line = line.then(work);
    return line;
  }
  const batches = new OutcomeBatches({ take, executor: () => executor });
  const { query } = batches.wrap(executor, new AbortController().signal);
  const texts = [
    statements.failMessage,
    statements.releaseForConsumer,
    statements.failWithoutError,
  ];
  const calls = [...texts, ...texts, ...texts].map((text, index) => ({
    text: text.trim(),
    values: [`handle ${index}`, index],
  }));
  const responses = Promise.all(calls.map(({ text, values }) => query(text, values)));
  await vi.runAllTimersAsync();
  expect(await responses).toEqual(
    calls.map(({ text, values }) => ({ rows: [{ result: [functionIn(text), ...values] }] })),
  );
  expect(sizes).toEqual([1, 3, 3, 2]);
});
