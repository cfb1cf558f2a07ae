import { readFileSync } from 'node:fs';
import { beforeEach, describe, expect, it } from 'vitest';
import { Trunkline } from '../../../src/client/index.ts';
import { applyQueues } from '../../../src/entries/migrate/index.ts';
import { useDatabase } from '../../support/database.ts';
import { untilStatementsWait } from '../../support/locks.ts';
import { openSession } from '../../support/sessions.ts';

const database = useDatabase();
const { url, pool } = database;
const trunkline = new Trunkline(pool);

type Limits = {
  maxInFlight?: number | null;
  maxPerSecond?: number | null;
  maxInFlightPerGroup?: number | null;
};

let queueName = '';
let lastQueue = 0;
beforeEach(() => {
  lastQueue += 1;
  queueName = `mail-${lastQueue}`;
});

/** Returns the notices and the changes. */
async function start(limits: Limits, options = {}): Promise<string> {
  const lines: string[] = [];
  const log = (line: string) => lines.push(line);
  const changes = await applyQueues(
    url,
    { queues: { [queueName]: { limits } } },
    { log, ...options },
  );
  return [...lines, ...changes].join('\n').replaceAll(queueName, 'mail');
}

const operate = (limits: Limits) => trunkline.setQueueLimits({ queueName, ...limits });

async function readLimits(): Promise<unknown[]> {
  const text = 'select max_in_flight, max_per_second from trunkline.queues where name = $1';
  return Object.values((await pool.query(text, [queueName])).rows[0]);
}

describe('A startup', () => {
  it.each([
    [10, 2, 'set to 2'],
    [10, 50, 'set to 50'],
    [10, null, 'removed'],
    [null, 2, 'set to 2'],
  ])("with %s in the file keeps an operator's %s", async (declared, set, words) => {
    await start({ maxInFlight: declared });
    await operate({ maxInFlight: set });
    expect(await start({ maxInFlight: declared })).toBe(
      `mail: maxInFlight was ${words} outside the file, and stays that way. Run \`trunkline apply\` to restore the file's value, ${declared}.`,
    );
    expect(await readLimits()).toEqual([set, null]);
  });

  it('sets only the limit whose value in the file has changed', async () => {
    await start({ maxInFlight: 10, maxPerSecond: 1 / 3 });
    await operate({ maxInFlight: 2, maxPerSecond: 0.1 });
    expect(await start({ maxInFlight: 20, maxPerSecond: 1 / 3 })).toContain(
      "maxInFlight was set to 2 outside the file. The file's value, 20, overrides that.",
    );
    expect(await readLimits()).toEqual([20, 0.1]);
    await start({ maxInFlight: 20, maxPerSecond: null });
    expect(await readLimits()).toEqual([20, null]);
  });

  it('treats the limit per group like the others', async () => {
    await start({ maxInFlightPerGroup: 5 });
    await operate({ maxInFlightPerGroup: 1 });
    expect(await start({ maxInFlightPerGroup: 5 })).toContain(
      'was set to 1 outside the file, and stays',
    );
    const change = 'maxInFlightPerGroup: 1 → 3';
    expect(await start({ maxInFlightPerGroup: 3 }, { dryRun: true })).toContain(change);
    expect(await start({ maxInFlightPerGroup: 3 })).toContain(change);
    expect(await start({ maxInFlightPerGroup: null })).toContain('maxInFlightPerGroup: 3 → null');
  });

  it('records a value that the queue has already', async () => {
    await trunkline.createQueue({ queueName });
    await operate({ maxInFlight: 10 });
    expect(await start({ maxInFlight: 10 })).toBe('');
    await operate({ maxInFlight: 2 });
    await start({ maxInFlight: 10 });
    expect(await readLimits()).toEqual([2, null]);
  });

  it('sets a limit that is new in the file', async () => {
    await start({});
    await operate({ maxInFlight: 2 });
    await start({ maxInFlight: 10 });
    expect(await readLimits()).toEqual([10, null]);
  });

  it("keeps an operator's limit after a purge, and after a file that omits it", async () => {
    await start({ maxInFlight: 10 });
    await operate({ maxInFlight: 2 });
    await trunkline.purgeQueue({ queueName });
    expect(await start({})).toBe('');
    await start({ maxPerSecond: 5 });
    await start({ maxInFlight: 10 });
    expect(await readLimits()).toEqual([2, 5]);
  });

  it.each([true, false])('sets the limits of a deleted queue (recreated: %s)', async (exists) => {
    await start({ maxInFlight: 10 });
    await operate({ maxInFlight: 2 });
    await trunkline.deleteQueue({ queueName });
    await pool.query('delete from trunkline.queue_tombstones');
    if (exists) {
      await trunkline.createQueue({ queueName });
    }
    await start({ maxInFlight: 10 });
    expect(await readLimits()).toEqual([10, null]);
  });

  it('records nothing in a dry run', async () => {
    await start({ maxInFlight: 10 });
    await start({ maxInFlight: 20 }, { dryRun: true });
    expect(await start({ maxInFlight: 20 })).toBe('~ mail\n    maxInFlight: 10 → 20');
  });

  it('changes a limit once when several servers start together', async () => {
    await start({ maxInFlight: 10 });
    const outputs = await Promise.all([1, 2, 3, 4].map(() => start({ maxInFlight: 20 })));
    expect(outputs.filter(Boolean)).toEqual(['~ mail\n    maxInFlight: 10 → 20']);
  });

  it('keeps a limit that is lowered while it waits behind another server', async () => {
    await start({ maxInFlight: 10 });
    const session = await openSession(database);
    await session.query('begin');
    await session.query('select trunkline.set_queue_limits($1, 2)', [queueName]);
    await session.query(
      `update trunkline.queues set declared_limits = '{"maxInFlight": 20}' where name = $1`,
      [queueName],
    );
    const slow = start({ maxInFlight: 20 });
    await untilStatementsWait(pool);
    await session.query('commit');
    expect(await slow).toContain('stays that way');
    expect(await readLimits()).toEqual([2, null]);
  });
});

describe('The first startup after the upgrade', () => {
  const path = new URL('../../../migrations/0031_declared_limits.sql', import.meta.url);
  const backfill = readFileSync(path, 'utf8').replace(/^alter table .*$/m, '');

  it.each([
    [2, 10, 2],
    [2, null, 2],
    [10, 10, 10],
    [50, 10, 10],
    [null, 10, 10],
  ])('with a limit of %s and %s in the file leaves %s', async (present, declared, expected) => {
    await trunkline.createQueue({ queueName });
    await operate({ maxInFlight: present });
    await pool.query(backfill);
    for (let startup = 0; startup < 2; startup += 1) {
      await start({ maxInFlight: declared });
      expect(await readLimits()).toEqual([expected, null]);
    }
    await start({ maxInFlight: 30 });
    expect(await readLimits()).toEqual([30, null]);
  });
});

it("overrideLimits restores the file's value, and says so", async () => {
  await start({ maxInFlight: 10 });
  await operate({ maxInFlight: 2 });
  expect(await start({ maxInFlight: 10 }, { overrideLimits: true })).toBe(
    "mail: maxInFlight was set to 2 outside the file. The file's value, 10, overrides that.\n~ mail\n    maxInFlight: 2 → 10",
  );
  expect(await start({ maxInFlight: 10 })).toBe('');
});
