import { expect } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { hours, priority, type Queue } from './queue.ts';
import { rulesIn } from './rule.ts';
import {
  bothTypes,
  claiming,
  delivering,
  only,
  receives,
  releases,
  withoutServer,
} from './ways.ts';

const rule = rulesIn(useDatabase());

rule(
  'A receive takes the oldest visible messages of its queue, and no more than it asks for',
  receives,
  claiming,
  async (queue, way) => {
    await (await queue.neighbor()).send('x');
    await queue.set({ DelaySeconds: 60 });
    await queue.send('cba');
    await queue.pass(60);
    await queue.send('z');
    expect(await queue.bodies(way, hours, 1)).toBe('c');
    expect(await queue.bodies(way)).toBe(queue.isFifo ? 'ba' : 'ab');
  },
);

rule(
  'A receive returns the message as it was sent, and leaves it in the queue',
  receives,
  delivering,
  async (queue, way) => {
    const attributes = { color: { DataType: 'String', StringValue: 'blue' } };
    const [{ message_id }] = await queue.send('a', {
      group: 'g',
      attributes,
      traceHeader: 'trace',
    });
    const [{ sent_at, sender_id }] = await queue.stored();
    expect(await queue.receive(way)).toMatchObject([
      {
        message_id,
        body: 'a',
        message_attributes: attributes,
        message_group_id: 'g',
        trace_header: 'trace',
        sent_at,
        sender_id,
      },
    ]);
    expect(await queue.count()).toBe(1);
  },
);

rule(
  'A message that a Consumer has not started passes the backlog',
  receives,
  ['plain', 'job', 'FIFO'],
  async (queue, way) => {
    await queue.send('ab');
    await queue.accepts(releases['Consumer release'], await queue.handles(hours, 1));
    expect(await queue.bodies(way, hours, 1)).toBe('a');
  },
);

rule(
  'A receive refuses a timeout outside 0 to 12 hours, and a number outside 1 to 1,000',
  withoutServer(receives),
  bothTypes,
  async (queue, way) => {
    await queue.send('a');
    for (const [seconds, limit] of [
      [-1, 1],
      [12 * hours + 1, 1],
      [30, 0],
      [30, 1_001],
    ]) {
      await expect(queue.receive(way, seconds, limit)).rejects.toMatchObject({ code: 'TQ012' });
    }
    expect(await queue.bodies(way, 12 * hours, 1_000)).toBe('a');
  },
);

rule(
  'A receive takes a message with a priority first',
  receives,
  ['plain', 'job', 'limited per group'],
  async (queue, way) => {
    await queue.send('a');
    await queue.send('b', { attributes: priority });
    expect(await queue.bodies(way, hours, 1)).toBe('b');
  },
);

rule(
  'A receive takes the message of a quiet group before those of a noisy one',
  receives,
  ['fair'],
  async (queue, way) => {
    await queue.send('a', { group: 'noisy' });
    await queue.send('b');
    expect(await queue.bodies(way, hours, 1)).toBe('b');
  },
);

const oldestTurn = only(/oldest/, receives);

/** Sends "a" in group "g", and a minute later "b" with a priority. */
async function overtake(queue: Queue): Promise<void> {
  await queue.send('a', { group: 'g' });
  await queue.pass(60);
  await queue.send('b', { attributes: priority });
}

rule(
  'The oldest turn takes a message that has waited for ten seconds before one with a priority',
  oldestTurn,
  ['plain', 'job', 'limited', 'limited per group'],
  async (queue, way) => {
    await overtake(queue);
    expect(await queue.bodies(way, hours, 1)).toBe('a');
  },
);

for (const [state, holdBack] of Object.entries<(queue: Queue) => Promise<unknown>>({
  paused: (queue) => queue.run(`select trunkline.pause_group($1, 'g')`),
  expired: (queue) => queue.set({ MessageRetentionPeriod: 60 }),
})) {
  rule(
    `The oldest turn skips a message that is ${state}`,
    oldestTurn,
    ['plain'],
    async (queue, way) => {
      await overtake(queue);
      await holdBack(queue);
      expect(await queue.bodies(way)).toBe('b');
    },
  );
}
