import { expect } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { rulesIn } from './rule.ts';
import { bothTypes, claiming, handleUses, receives, releases, repeatableReceives } from './ways.ts';

const rule = rulesIn(useDatabase());

rule(
  'A paused queue accepts messages, but delivers none until it is resumed',
  receives,
  ['plain', 'prioritized', 'limited', 'FIFO'],
  async (queue, way) => {
    await queue.send('a');
    const handles = await queue.handles();
    await queue.run('select trunkline.pause_queue($1)');
    await queue.send('b');
    expect(await queue.bodies(way)).toBe('');
    // This comes second, because a message that was given back keeps a receive off the short path.
    await queue.accepts(releases['Consumer release'], handles);
    expect(await queue.bodies(way)).toBe('');
    await queue.run('select trunkline.resume_queue($1)');
    expect(await queue.bodies(way)).toBe('ab');
  },
);

rule(
  'A paused group is held back, even if its message was given back, while other groups continue',
  receives,
  claiming.filter((kind) => !kind.endsWith('paused')),
  async (queue, way) => {
    await queue.send('a');
    const handles = await queue.handles();
    await queue.send('bc');
    await queue.run(`select trunkline.pause_group($1, 'a'), trunkline.pause_group($1, 'b')`);
    expect(await queue.bodies(way)).toBe('c');
    await queue.accepts(releases['Consumer release'], handles);
    await queue.send('d');
    expect(await queue.bodies(way)).toBe('d');
    await queue.run(`select trunkline.resume_group($1, 'a')`);
    expect(await queue.bodies(way)).toBe('a');
  },
);

for (const [subject, pause] of Object.entries({
  queue: 'pause_queue($1)',
  group: `pause_group($1, 'a')`,
})) {
  rule(
    `A paused ${subject} does not repeat a receive that has timed out`,
    repeatableReceives,
    ['FIFO'],
    async (queue, way) => {
      await queue.send('a');
      await queue.receive(way, 0);
      await queue.run(`select trunkline.${pause}`);
      expect(await queue.bodies(way)).toBe('');
    },
  );
}

rule(
  'A pause does not end the handles of messages in flight',
  handleUses,
  bothTypes,
  async (queue, way) => {
    await queue.send('a');
    const handles = await queue.handles();
    await queue.run(`select trunkline.pause_queue($1), trunkline.pause_group($1, 'a')`);
    expect(await queue.accepts(way, handles)).toBe(true);
  },
);
