import { expect } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { rulesIn } from './rule.ts';
import { claimingFifo, deletes, releases, repeatableReceives, visibilityChanges } from './ways.ts';

const rule = rulesIn(useDatabase());

rule(
  'For five minutes, a repeat returns the same messages under the same handles',
  repeatableReceives,
  claimingFifo,
  async (queue, way) => {
    await queue.send('ba', { group: 'g' });
    const first = (await queue.receive(way)).map(({ body, receipt_handle }) => ({
      body,
      receipt_handle,
      receive_count: 1,
    }));
    expect(first).toHaveLength(2);
    await queue.pass(285);
    expect(await queue.receive(way)).toMatchObject(first);
    await queue.pass(16);
    expect(await queue.bodies(way)).toBe('');
  },
);

rule(
  'A repeat starts the visibility timeout again',
  repeatableReceives,
  ['FIFO'],
  async (queue, way) => {
    await queue.send('a');
    await queue.receive(way, 60);
    await queue.pass(45);
    await queue.receive(way, 60);
    await queue.pass(45);
    expect(await queue.bodies()).toBe('');
    await queue.pass(15);
    expect(await queue.bodies()).toBe('a');
  },
);

for (const [event, change] of Object.entries({
  deleted: deletes['SQL single'],
  changed: visibilityChanges['SQL single change'],
  released: releases['SQL single release'],
})) {
  rule(
    `A repeat fails once one of its messages has been ${event}`,
    repeatableReceives,
    ['FIFO'],
    async (queue, way) => {
      await queue.send('ab');
      const [{ receipt_handle }] = await queue.receive(way);
      await queue.accepts(change, [receipt_handle], 600);
      await expect(queue.receive(way)).rejects.toMatchObject({ code: 'TQ005' });
    },
  );
}

rule('An attempt ID holds only in its queue', repeatableReceives, ['FIFO'], async (queue, way) => {
  const neighbor = await queue.neighbor();
  await neighbor.send('x');
  await neighbor.receive(way);
  await queue.send('a');
  expect(await queue.bodies(way)).toBe('a');
});

rule('A repeat can shorten the timeout', repeatableReceives, ['FIFO'], async (queue, way) => {
  await queue.send('a');
  await queue.receive(way, 600);
  await queue.receive(way, 60);
  await queue.pass(60);
  expect(await queue.bodies()).toBe('a');
});

rule('An expired attempt ID can be reused', repeatableReceives, ['FIFO'], async (queue, way) => {
  await queue.send('a');
  await queue.receive(way);
  await queue.pass(301);
  await queue.send('b');
  expect([await queue.bodies(way), await queue.bodies(way)]).toEqual(['b', 'b']);
});
