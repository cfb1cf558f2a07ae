import { expect, it, onTestFinished, vi } from 'vitest';
import { Calls } from '../../../src/client/consumer/calls.ts';
import { maintainUntilStopped } from '../../../src/client/consumer/maintenance.ts';
import type { MaintenanceRequest } from '../../../src/client/consumer/source.ts';
import * as waits from '../../../src/core/timers.ts';

/** Returns the pause in seconds after each call. */
async function pausesAfter(calls: readonly ('idle' | 'busy')[]): Promise<number[]> {
  const pause = vi.spyOn(waits, 'pause').mockResolvedValue();
  onTestFinished(() => pause.mockRestore());
  const stopping = new AbortController();
  const left = [...calls];
  async function maintain({ onIdle }: MaintenanceRequest): Promise<void> {
    if (left.shift() === 'idle') {
      onIdle?.();
    }
    if (left.length === 0) {
      stopping.abort();
    }
  }
  const scope = { source: { maintain }, calls: new Calls(60_000), stopping: stopping.signal };
  await maintainUntilStopped(scope as never);
  return pause.mock.calls.map(([durationMs]) => durationMs / 1_000);
}

it('asks every four seconds while nothing is due, so that new work starts within a few', async () => {
  expect(await pausesAfter(['idle', 'idle', 'idle', 'idle', 'busy'])).toEqual([2, 4, 4, 4, 2]);
});

it('keeps asking every two seconds while at least every other call finds work', async () => {
  expect(await pausesAfter(['busy', 'busy', 'idle', 'busy', 'idle'])).toEqual([2, 2, 2, 2, 2]);
});
