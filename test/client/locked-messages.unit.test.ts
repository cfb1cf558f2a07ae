import { DatabaseError } from 'pg';
import { expect, it, vi } from 'vitest';
import { LockedMessages } from '../../src/client/consumer/database/locked-messages.ts';
import type { Message } from '../../src/client/index.ts';

const [a1, a2, a3, b1] = ['a1', 'a2', 'a3', 'b1'].map((name) => ({
  receiptHandle: name,
  messageGroupId: name[0],
  sequenceNumber: name[1],
})) as [Message, Message, Message, Message];

const lockTimeout = Object.assign(new DatabaseError('lock timeout', 0, 'error'), {
  code: '55P03',
  severity: 'ERROR',
});
const lockedOnce = () => vi.fn().mockRejectedValueOnce(lockTimeout).mockResolvedValue(undefined);

it('keeps a FIFO group together and in order when it splits a statement', async () => {
  const run = lockedOnce();
  await new LockedMessages().runLast([a1, b1, a2, a3], new AbortController().signal, run);
  expect(run.mock.calls.slice(1).map(([part]) => part)).toEqual([[a1, a2, a3], [b1]]);
});

it('lets the next call retry once a statement that never returns is aborted', async () => {
  const locked = new LockedMessages();
  const controller = new AbortController();
  const hanging = lockedOnce().mockReturnValue(new Promise(() => {}));
  const first = locked.runLast([a1], controller.signal, hanging).catch((error) => error);
  await expect.poll(() => hanging.mock.calls.length).toBe(2);
  const run = lockedOnce();
  const second = locked.runLast([b1], new AbortController().signal, run);
  controller.abort();
  await second;
  expect(run).toHaveBeenCalledTimes(2);
  expect(await first).toBe(controller.signal.reason);
});
