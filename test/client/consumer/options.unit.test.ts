import { Pool } from 'pg';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { z } from 'zod';
import {
  Consumer,
  DatabaseSource,
  defineQueue,
  defineTopic,
  exponentialBackoff,
  Trunkline,
} from '../../../src/client/index.ts';

const queueName = 'emails';
const source = new DatabaseSource(new Trunkline(new Pool()), queueName);
const handler = async (): Promise<void> => {};
const warn = vi.fn();

beforeEach(() => {
  vi.spyOn(process, 'emitWarning').mockImplementation(warn.mockClear());
});
afterEach(() => vi.restoreAllMocks());

describe('A consumer that would not do what was meant', () => {
  const schema = z.string();

  it.each<[string, () => unknown]>([
    [
      'emails has a handler of the queue orders',
      () => new Consumer({ source, handler: defineQueue('orders', { schema }).handler(handler) }),
    ],
    [
      'emails has a handler of the queue bills',
      () =>
        new Consumer({
          source,
          batchHandler: defineQueue('bills', { schema }).batchHandler(handler),
        }),
    ],
  ])('gets one warning: %s', (advice, attempt) => {
    attempt();
    attempt();
    expect(warn.mock.calls.map(([text]) => text)).toEqual([expect.stringContaining(advice)]);
  });

  it("gets no warning for its own queue's handler, or a topic's", () => {
    new Consumer({ source, handler: defineQueue(queueName, { schema }).handler(handler) });
    new Consumer({ source, handler: defineTopic('sales', { schema }).handler(handler) });
    expect(warn).not.toHaveBeenCalled();
  });
});

it('refuses a backoff in the form of another queue', () => {
  expect(() => exponentialBackoff(60 as never)).toThrow('It takes baseSeconds');
  expect(() => exponentialBackoff({ baseSeconds: Number.NaN })).toThrow(RangeError);
  const backoff = { type: 'exponential', delay: 1_000 } as never;
  expect(() => new Consumer({ source, handler, backoff })).toThrow('exponentialBackoff({');
});

it('does not cut a long backoff short unless a maximum is given', () => {
  expect(exponentialBackoff({ baseSeconds: 3_600 })(1, null)).toBeGreaterThanOrEqual(1_800);
  expect(
    exponentialBackoff({ baseSeconds: 3_600, maximumSeconds: 60 })(1, null),
  ).toBeLessThanOrEqual(60);
});
