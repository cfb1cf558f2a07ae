import { expect } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { hours } from './queue.ts';
import { rulesIn } from './rule.ts';
import {
  bothTypes,
  claiming,
  giveBacks,
  receives,
  releases,
  repeatableReceives,
  visibilityChanges,
} from './ways.ts';

const rule = rulesIn(useDatabase());

const retention = 96 * hours;

rule('A message is delivered until its retention ends', receives, claiming, async (queue, way) => {
  await queue.send('a', { group: 'g' });
  await queue.send('x');
  await queue.pass(60);
  await queue.send('b', { group: 'g' });
  await queue.pass(retention - 30);
  expect(await queue.bodies(way)).toBe('b');
});

rule('A message that was given back expires too', receives, bothTypes, async (queue, way) => {
  await queue.send('a');
  await queue.accepts(releases['Consumer release'], await queue.handles());
  await queue.pass(retention);
  await queue.send('b');
  expect(await queue.bodies(way)).toBe('b');
});

rule(
  'An expired message cannot be kept',
  { ...visibilityChanges, ...giveBacks },
  bothTypes,
  async (queue, way) => {
    await queue.send('a');
    await queue.pass(retention - 60);
    const handles = await queue.handles();
    await queue.pass(60);
    expect(await queue.accepts(way, handles)).toBe(false);
  },
);

rule(
  'A repeat does not return an expired message',
  repeatableReceives,
  ['FIFO'],
  async (queue, way) => {
    await queue.send('a');
    await queue.pass(retention - 60);
    await queue.receive(way);
    await queue.pass(60);
    await expect(queue.receive(way)).rejects.toMatchObject({ code: 'TQ005' });
  },
);
