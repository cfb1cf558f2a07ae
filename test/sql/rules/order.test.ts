import { expect } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { hours } from './queue.ts';
import { rulesIn } from './rule.ts';
import {
  claimingFifo,
  deletes,
  giveBacks,
  only,
  receives,
  releases,
  sends,
  visibilityChanges,
} from './ways.ts';

const rule = rulesIn(useDatabase());

/** A Consumer of single messages takes only the first message of each group. */
const batchReceives = only(/^(?!Consumer (poll|oldest))/, receives);

rule(
  "A group's messages are stored in the order of their sends",
  sends,
  ['FIFO'],
  async (queue, way) => {
    await queue.send('dc', { way, group: 'g' });
    await queue.send('ba', { way, group: 'g' });
    expect(await queue.bodies()).toBe('dcba');
  },
);

rule(
  'A send does not free a group that has a message in flight',
  sends,
  ['FIFO'],
  async (queue, way) => {
    await queue.send('a', { group: 'g' });
    await queue.receive();
    await queue.send('bc', { way, group: 'g' });
    expect(await queue.bodies()).toBe('');
  },
);

rule('A group that was emptied can be used again', sends, ['FIFO'], async (queue, way) => {
  await queue.send('a', { group: 'g' });
  await queue.accepts(deletes['server single'], await queue.handles());
  await queue.send('bc', { way, group: 'g' });
  expect(await queue.bodies()).toBe('bc');
});

rule(
  'A receive takes as much of one group as it can, and then of the next',
  batchReceives,
  claimingFifo,
  async (queue, way) => {
    for (const [body, group] of ['ag', 'xh', 'bg', 'yh', 'cg']) {
      await queue.send(`${body}`, { group: `${group}` });
    }
    expect(await queue.bodies(way, hours, 4)).toBe('abcx');
  },
);

rule(
  'A Consumer of single messages takes one message of each group',
  only(/poll|oldest/, receives),
  claimingFifo,
  async (queue, way) => {
    await queue.send('ab', { group: 'g' });
    await queue.send('xy', { group: 'h' });
    expect(await queue.bodies(way)).toBe('ax');
  },
);

rule(
  'A message in flight holds back its own group until it times out, and is then first again',
  receives,
  claimingFifo,
  async (queue, way) => {
    await queue.send('ab', { group: 'g' });
    expect(await queue.bodies(way, 60, 1)).toBe('a');
    await queue.send('x');
    expect(await queue.bodies(way)).toBe('x');
    await queue.pass(60);
    expect(await queue.bodies(way, 60, 1)).toBe('a');
  },
);

rule('No message passes one in flight', receives, claimingFifo, async (queue, way) => {
  await queue.send('abc', { group: 'g' });
  const handles = await queue.handles();
  await queue.accepts(
    releases['SQL batch release'],
    handles.filter((_, index) => index !== 1),
  );
  expect(await queue.bodies(way)).toBe('a');
});

rule(
  'A group continues once all of its messages in flight are deleted',
  deletes,
  ['FIFO'],
  async (queue, way) => {
    await queue.send('abcd', { group: 'g' });
    const handles = await queue.handles(hours, 3);
    await queue.accepts(way, handles.slice(0, 2));
    expect(await queue.bodies()).toBe('');
    await queue.accepts(way, handles.slice(2));
    expect(await queue.bodies()).toBe('d');
  },
);

rule(
  'A message that is put off stays at the front of its group',
  { ...visibilityChanges, ...giveBacks },
  ['FIFO'],
  async (queue, way) => {
    await queue.send('ab', { group: 'g' });
    await queue.accepts(way, await queue.handles(30, 1), 120);
    await queue.pass(60);
    expect(await queue.bodies()).toBe('');
    await queue.pass(60);
    expect(await queue.bodies()).toBe('ab');
  },
);
