import { expect, it, vi } from 'vitest';

it('gets past the microtasks if ticks were faked while the library was loaded', async () => {
  const { nextTick } = process;
  let isFaked = false;
  // The loader needs ticks itself, so this stand-in stops working only afterward.
  process.nextTick = (...values) => void (isFaked || nextTick(...values));
  vi.resetModules();
  const { afterMicrotasks } = await import('../../../src/client/shared/real-time.ts').finally(
    () => {
      process.nextTick = nextTick;
    },
  );
  isFaked = true;
  await expect(afterMicrotasks()).resolves.toBeUndefined();
});
