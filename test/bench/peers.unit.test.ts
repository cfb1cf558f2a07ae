import { expect, it, vi } from 'vitest';
import { Comparison } from '../../bench/harness/comparison.ts';
import { Peers } from '../../bench/harness/peers.ts';

const fail = () => Promise.reject(new Error('status 500'));

it('reports a failing peer, and leaves out its earlier results and later turns', async () => {
  const peers = new Peers(['ours']);
  const comparison = new Comparison('Messages/s', 'ours', ['failing', 'working']);
  for (const name of ['ours', 'failing', 'working']) {
    await peers.attempt(name, async () => comparison.record('Send', name, 10));
  }
  await peers.attempt('failing', fail);
  const laterTurn = vi.fn();
  await peers.attempt('failing', laterTurn);
  comparison.leaveOut(peers.failed);

  expect(laterTurn).not.toHaveBeenCalled();
  expect(peers.notes).toEqual(['failing failed and is left out: status 500']);
  expect(comparison.table().columns).toEqual(['', 'ours', 'working', 'ratio']);
  expect(comparison.rounds()).toEqual({ Send: { ours: [10], working: [10] } });
});

it('ends the run when our own contender fails', async () => {
  await expect(new Peers(['ours']).attempt('ours', fail)).rejects.toThrow('status 500');
});
