import { getEventListeners } from 'node:events';
import { describe, expect, it } from 'vitest';
import { Consumer, DatabaseSource, Worker } from '../../../src/client/index.ts';
import { gate } from '../../support/consuming.ts';
import { useDatabase } from '../../support/database.ts';
import { jobHarness } from '../jobs/job-harness.ts';

const { trunkline, deploy } = jobHarness(useDatabase());

describe.each(['Worker', 'Consumer'])('A %s', (kind) => {
  /** Sends one job, whose handler runs until `finish` opens. */
  async function prepare() {
    const [begun, finish] = [gate(), gate()];
    const handler = (): Promise<void> => {
      begun.open();
      return finish.opened;
    };
    const job = await deploy({ handler });
    const id = await job.send('a');
    const runner =
      kind === 'Worker'
        ? new Worker([job, await deploy()])
        : new Consumer({ source: new DatabaseSource(trunkline, job.name), handler });
    const consumers = runner instanceof Worker ? [...runner.consumers.values()] : [runner];
    return {
      runner,
      begun,
      finish,
      states: () => [...new Set(consumers.map(({ state }) => state))],
      phase: async () => (await job.status(id)).phase,
    };
  }

  it('finishes its jobs at the end of an await using', async () => {
    const { runner, begun, finish, states, phase } = await prepare();
    {
      await using used = runner;
      used.start();
      await begun.opened;
      setImmediate(finish.open);
    }
    expect([states(), await phase()]).toEqual([['stopped'], 'done']);
  });

  it('finishes its jobs when the signal of run aborts', async () => {
    const { runner, begun, finish, states, phase } = await prepare();
    const controller = new AbortController();
    const running = runner.run({ signal: controller.signal });
    await begun.opened;
    controller.abort();
    expect(states()).toEqual(['stopping']);
    finish.open();
    await running;
    expect([states(), await phase()]).toEqual([['stopped'], 'done']);
  });

  it('starts nothing if that signal has already aborted', async () => {
    const { runner, states, phase } = await prepare();
    await runner.run({ signal: AbortSignal.abort() });
    expect([states(), await phase()]).toEqual([['stopped'], 'queued']);
  });

  it('forgets the signal once it has stopped in another way', async () => {
    const { runner, finish } = await prepare();
    finish.open();
    const { signal } = new AbortController();
    await Promise.all([runner.run({ signal }), runner.stop()]);
    expect(getEventListeners(signal, 'abort')).toEqual([]);
  });

  it('refuses a signal in place of the options, and a controller in place of the signal', async () => {
    const { runner, states } = await prepare();
    const controller = new AbortController();
    await expect(runner.run(controller.signal as never)).rejects.toThrow('It takes signal');
    await expect(runner.run({ signal: controller } as never)).rejects.toThrow('an AbortSignal');
    expect(states()).toEqual(['stopped']);
  });
});
