import { expect } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { hours, type Queue } from './queue.ts';
import { rulesIn } from './rule.ts';
import {
  bothTypes,
  deadLetterings,
  deletes,
  deleting,
  giveBacks,
  handleUses,
  type Kind,
  only,
  redriven,
  visibilityChanges,
  type Way,
  type Ways,
} from './ways.ts';

const rule = rulesIn(useDatabase());

rule(
  'A delete removes its own messages, counts them, and archives them if the queue has an archive',
  deletes,
  deleting,
  async (queue, way) => {
    await queue.send('abcd');
    const handles = await queue.handles();
    expect(await queue.accepts(way, handles.slice(0, 1))).toBe(true);
    expect(await queue.accepts(way, handles.slice(1, 3))).toBe(true);
    expect(await queue.accepts(way, handles.slice(0, 2))).toBe(false);
    expect(await queue.stored()).toMatchObject([{ body: 'd' }]);
    expect(await queue.count()).toBe(1);
    const archived = await queue.run(
      `select body, outcome from trunkline.archive_entries join trunkline.queues using (archive_id)
    where name = $1 order by body`,
    );
    expect(archived).toEqual(
      [...(queue.kind.endsWith('archived') ? 'abc' : '')].map((body) => ({
        body,
        outcome: 'deleted',
      })),
    );
  },
);

rule(
  'A handle that is repeated in a batch removes one message',
  only(/batch|exchange/, deletes),
  deleting,
  async (queue, way) => {
    await queue.send('ab');
    const handles = await queue.handles(hours, 1);
    expect(await queue.accepts(way, [...handles, ...handles])).toBe(true);
    expect(await queue.stored()).toMatchObject([{ body: 'b' }]);
    expect(await queue.count()).toBe(1);
  },
);

/** Tries one handle and then all, because several ways have a statement of their own for a single handle. */
async function expectRefusal(
  queue: Queue,
  way: Way,
  handles: string[],
  owner = queue,
): Promise<void> {
  const before = await owner.stored();
  expect(await queue.accepts(way, handles.slice(0, 1), 60)).toBe(false);
  expect(await queue.accepts(way, handles, 60)).toBe(false);
  expect(await owner.stored()).toEqual(before);
}

for (const [ways, kinds] of [
  [deletes, ['plain', 'archived', 'FIFO']],
  [giveBacks, ['plain', 'FIFO']],
  [visibilityChanges, ['FIFO']],
  [deadLetterings, redriven],
] as [Ways, Kind[]][]) {
  rule('A later receive ends a handle', ways, kinds, async (queue, way) => {
    await queue.send('ab');
    const [stale, latest] = [await queue.handles(0), await queue.handles()];
    await expectRefusal(queue, way, stale);
    expect(await queue.accepts(way, latest)).toBe(true);
  });
}

rule(
  'As on AWS, an earlier handle still changes the timeout in a standard queue',
  visibilityChanges,
  ['plain'],
  async (queue, way) => {
    await queue.send('a');
    const earlier = await queue.handles(0);
    await queue.receive();
    expect(await queue.accepts(way, earlier)).toBe(true);
  },
);

for (const [ways, kinds] of [
  [deletes, ['plain', 'archived', 'FIFO']],
  [{ ...visibilityChanges, ...giveBacks }, bothTypes],
  [deadLetterings, redriven],
] as [Ways, Kind[]][]) {
  rule(
    'A handle works only in its queue, and cannot be forged',
    ways,
    kinds,
    async (queue, way) => {
      const neighbor = await queue.neighbor();
      await neighbor.send('ab');
      await expectRefusal(queue, way, await neighbor.handles(), neighbor);
      await queue.send('ab');
      const forged = (await queue.handles()).map(
        (handle) => `${handle.slice(0, 12)}AAAAAAAA${handle.slice(20)}`,
      );
      await expectRefusal(queue, way, forged);
    },
  );

  rule('A handle outlasts its timeout, except in a FIFO queue', ways, kinds, async (queue, way) => {
    await queue.send('ab');
    const handles = await queue.handles(0);
    if (queue.isFifo) {
      await expectRefusal(queue, way, handles);
    } else {
      expect(await queue.accepts(way, handles, 60)).toBe(true);
    }
  });
}

rule('Giving a message back ends its handle', giveBacks, bothTypes, async (queue, way) => {
  await queue.send('a');
  const handles = await queue.handles();
  await queue.accepts(way, handles, 600);
  for (const use of [
    way,
    deletes['SQL single'],
    visibilityChanges['SQL single change'],
    visibilityChanges['server change'],
  ]) {
    expect(await queue.accepts(use, handles)).toBe(false);
  }
});

rule(
  'An array of handles may be nested, or start at any index',
  only(/batch|Consumer (exchange|heartbeat|release)/, handleUses),
  ['plain', 'archived', 'FIFO'],
  async (queue, way) => {
    for (const [bodies, literal] of Object.entries({
      a: '{{?}}',
      b: '[0:0]={?}',
      cd: '{{?},{?}}',
      ef: '[0:1]={?,?}',
    })) {
      await queue.send(bodies);
      const handles = await queue.handles();
      expect(
        await queue.accepts(
          way,
          literal.replaceAll('?', () => `"${handles.shift()}"`),
          600,
        ),
        literal,
      ).toBe(true);
    }
  },
);
