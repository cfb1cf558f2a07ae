import { expect } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { rulesIn } from './rule.ts';
import { deletes, sends } from './ways.ts';

const rule = rulesIn(useDatabase());

rule(
  'A send is deduplicated for five minutes, which a duplicate does not prolong',
  sends,
  ['FIFO'],
  async (queue, way) => {
    const first = await queue.send('ab', { way });
    await queue.pass(285);
    expect(await queue.send('ab', { way })).toEqual(first);
    expect(await queue.count()).toBe(2);
    for (const count of [4, 6]) {
      await queue.pass(16);
      await queue.send('ab', { way });
      await queue.pass(285);
      await queue.send('ab', { way });
      expect(await queue.count()).toBe(count);
    }
  },
);

rule(
  'Of two messages with one deduplication ID, the first is stored',
  sends,
  ['FIFO'],
  async (queue, way) => {
    const [first, second] = await queue.send('ab', { way, group: 'g', deduplicationId: 'id' });
    expect(second).toEqual(first);
    expect(await queue.count()).toBe(1);
    expect(await queue.bodies()).toBe('a');
  },
);

rule('A deduplication ID outlasts its message', sends, ['FIFO'], async (queue, way) => {
  await queue.send('ab', { way });
  await queue.accepts(deletes['SQL batch'], await queue.handles());
  await queue.send('ab', { way });
  expect(await queue.stored()).toEqual([]);
});

rule('A deduplication ID holds only in its queue', sends, ['FIFO'], async (queue, way) => {
  await (await queue.neighbor()).send('ab', { way });
  await queue.send('ab', { way });
  expect(await queue.stored()).toHaveLength(2);
});

for (const [DeduplicationScope, count] of Object.entries({ queue: 2, messageGroup: 4 })) {
  rule(
    `A deduplication ID holds throughout its ${DeduplicationScope}`,
    sends,
    ['FIFO'],
    async (queue, way) => {
      await queue.set({ DeduplicationScope });
      for (const group of 'ggh') {
        await queue.send('ab', { way, group });
      }
      await queue.send('ab', { way: sends['server batch'], group: 'h' });
      expect(await queue.count()).toBe(count);
    },
  );
}

rule('A deduplication ID survives a change of scope', sends, ['FIFO'], async (queue, way) => {
  await queue.send('ab', { way });
  await queue.set({ DeduplicationScope: 'messageGroup' });
  await queue.send('abcd', { way });
  await queue.set({ DeduplicationScope: 'queue' });
  await queue.send('abcd', { way });
  expect(await queue.count()).toBe(4);
});

rule(
  'Content-based deduplication hashes the body, unless the message has an ID',
  sends,
  ['FIFO'],
  async (queue, way) => {
    await queue.set({ ContentBasedDeduplication: true });
    await queue.send('aab', { way, group: 'g', deduplicationId: null });
    await queue.send('ab', { way: sends['SQL batch'], group: 'g', deduplicationId: null });
    await queue.send('ab', { way, group: 'g' });
    await queue.send('cd', { way, group: 'g', deduplicationId: 'id' });
    expect(await queue.bodies()).toBe('ababc');
  },
);
