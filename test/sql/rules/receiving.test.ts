import { expect } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { hours, priority } from './queue.ts';
import { rulesIn } from './rule.ts';
import { bothTypes, claiming, delivering, receives, releases, withoutServer } from './ways.ts';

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
