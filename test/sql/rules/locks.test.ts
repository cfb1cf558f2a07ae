import { expect } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { hours, type Queue } from './queue.ts';
import { rulesIn } from './rule.ts';
import {
  bothTypes,
  claiming,
  deadLetterings,
  deletes,
  handleUses,
  only,
  receives,
  releases,
  repeatableReceives,
  sends,
  visibilityChanges,
} from './ways.ts';

const rule = rulesIn(useDatabase());

rule(
  'A receive skips what another transaction has received',
  receives,
  claiming,
  async (queue, way, rival) => {
    await queue.send('ab');
    await rival.session.query('begin');
    await rival.receive(receives.SQL, hours, 1);
    expect(await queue.bodies(way)).toBe('b');
  },
);

rule(
  'A receive skips a locked message that was given back',
  receives,
  ['plain', 'partly paused', 'FIFO'],
  async (queue, way, rival) => {
    await queue.send('ab');
    await queue.accepts(releases['Consumer release'], await queue.handles(hours, 1));
    await rival.session.query('begin');
    expect(await rival.bodies(receives.SQL, hours, 1)).toBe('a');
    expect(await queue.bodies(way)).toBe('b');
  },
);

rule(
  'A receive skips a locked message that is due for the dead-letter queue',
  receives,
  bothTypes,
  async (queue, way, rival) => {
    await queue.redrive(1);
    await queue.send('ab');
    await queue.receive(receives.SQL, 0);
    await rival.session.query('begin');
    await rival.run(
      `select from trunkline.${queue.isFifo ? 'message_groups' : 'messages'}
    where queue_id = (select id from trunkline.queues where name = $1) and group_id = 'a' for update`,
    );
    await queue.send('c');
    expect(await queue.bodies(way)).toBe('c');
  },
);

rule(
  'A receive skips a locked group that was emptied during a send',
  receives,
  ['FIFO'],
  async (queue, way, rival) => {
    await queue.send('a', { group: 'g' });
    await rival.session.query('begin');
    await rival.send('b', { group: 'g' });
    await queue.accepts(deletes['SQL single'], await queue.handles());
    await rival.session.query('commit; begin');
    expect(await rival.bodies()).toBe('b');
    expect(await queue.bodies(way)).toBe('');
  },
);

/** Receives two messages, and has the rival lock them in an open transaction. */
async function lockedHandles(queue: Queue, rival: Queue): Promise<string[]> {
  await queue.send('ab');
  const handles = await queue.handles();
  await rival.session.query('begin');
  await rival.accepts(visibilityChanges['SQL batch change'], handles, 600);
  return handles;
}

rule(
  'The server and a heartbeat do not wait for a locked message',
  only(/server|heartbeat/, handleUses),
  ['plain', 'archived', 'FIFO'],
  async (queue, way, rival) => {
    const handles = await lockedHandles(queue, rival);
    expect(await queue.accepts(way, handles)).toBe(false);
    await rival.session.query('rollback');
    expect(await queue.accepts(way, handles)).toBe(true);
  },
);

rule(
  'Any other use of a handle waits for a locked message',
  only(/^(?!server|.*heartbeat)/, { ...handleUses, ...deadLetterings }),
  ['plain', 'archived', 'FIFO'],
  async (queue, way, rival) => {
    const handles = await lockedHandles(queue, rival);
    await queue.session.query(`set lock_timeout = '1ms'`);
    await expect(queue.accepts(way, handles)).rejects.toMatchObject({ code: '55P03' });
  },
);

rule(
  'A send holds its group until it commits, and the server does not wait for that',
  sends,
  ['FIFO'],
  async (queue, way, rival) => {
    // The insert of a new group's row would make the second send wait too.
    await queue.send('a', { group: 'g' });
    await rival.session.query('begin');
    await rival.send('bc', { way, group: 'g' });
    const server = sends['server single'];
    expect(await queue.send('d', { way: server, group: 'g' })).toMatchObject([{ outcome: 'busy' }]);
    await queue.send('x', { way: server });
    expect(await queue.bodies()).toBe('ax');
  },
);

rule(
  'The server does not wait for a receive with the same attempt ID',
  only(/server/, repeatableReceives),
  ['FIFO'],
  async (queue, way, rival) => {
    await queue.send('ab');
    await rival.session.query('begin');
    await rival.receive(repeatableReceives.SQL, hours, 1);
    await expect(queue.receive(way)).rejects.toMatchObject({ code: 'TQ006' });
  },
);
