import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import * as fc from 'fast-check';
import { beforeAll, expect, it, vi } from 'vitest';
import { Delivery } from '../../../src/client/consumer/delivery.ts';
import { Waiting } from '../../../src/client/consumer/running/waiting.ts';
import type { Message } from '../../../src/client/index.ts';
import { runLength } from '../../support/run-length.ts';
import { useConsumedQueues } from './consumed-queues.ts';

/**
 * Two processes consume a standard and a FIFO queue through small pools, while handlers fail, linger, block the event
 * loop and kill their process. A trigger records what happens to each message, and the handlers log their calls.
 */

const { database, trunkline, openWithAttempts, counts } = useConsumedQueues();
const library = new URL('../../../dist/client/index.js', import.meta.url).href;
const program = fileURLToPath(new URL('modeled-consumer.mjs', import.meta.url));
const kinds = ['handler', 'transactionalHandler', 'batchHandler', 'transactionalBatchHandler'];
/** Between the gate and the handler's first line, a busy machine may suspend the process. A stall is well beyond this. */
const suspendedMs = 500;

const scenarios = fc.record({
  poolSize: fc.integer({ min: 1, max: 3 }),
  concurrency: fc.integer({ min: 2, max: 6 }),
  batchSize: fc.integer({ min: 2, max: 8 }),
  batchWaitMs: fc.constantFrom(0, 30),
  messages: fc.array(
    fc.record({
      action: fc.constantFrom('fail', 'postpone', ...Array(12).fill('succeed')),
      group: fc.integer({ min: 0, max: 7 }),
    }),
    { minLength: 80, maxLength: 80 },
  ),
  troubleAt: fc.uniqueArray(fc.integer({ min: 0, max: 59 }), { minLength: 4, maxLength: 4 }),
});

interface Change {
  queue: string;
  name: string;
  group: string | null;
  event: 'receive' | 'extend' | 'answer' | 'delete';
  handle: string;
  wasUnanswered: boolean;
  interruptions: number | null;
  isGivenBack: boolean;
  visibleAtMs: number;
}

beforeAll(async () => {
  await database.pool.query(`
    create table effects (name text);
    create table changes (
      position bigserial, queue text, name text, "group" text, event text, handle text, "wasUnanswered" boolean,
      interruptions integer, "isGivenBack" boolean, "visibleAtMs" float8
    );
    create function record_change() returns trigger language plpgsql as $$ begin
      insert into public.changes (
        queue, name, "group", event, handle, "wasUnanswered", interruptions, "isGivenBack", "visibleAtMs"
      )
      select
        queue.name, split_part(old.body, ' ', 1), old.group_id,
        case
          when tg_op = 'DELETE' then 'delete'
          when new.receipt_nonce is not null and new.receipt_nonce is distinct from old.receipt_nonce then 'receive'
          when new.receipt_nonce is null then 'answer'
          else 'extend'
        end,
        trunkline._receipt_handle(old.id, coalesce(new.receipt_nonce, old.receipt_nonce)),
        old.receipt_nonce is not null, new.interruptions,
        new.precedence is not null, 1000 * date_part('epoch', new.visible_at)
      from trunkline.queues as queue
      where queue.id = old.queue_id;
      return null;
    end $$;
    create trigger record_change after update or delete on trunkline.messages
    for each row execute function record_change()`);
});

const samples = await fc.sample(scenarios, {
  numRuns: kinds.length * runLength({ quick: 1, full: 6 }),
});
const runs = samples.map((scenario, number) => ({
  ...scenario,
  number,
  kind: kinds[number % kinds.length] ?? '',
}));

it.concurrent.for(runs)(
  'keeps its invariants with a $kind and a pool of $poolSize (run $number)',
  async ({ number, kind, poolSize, concurrency, batchSize, batchWaitMs, messages, troubleAt }, {
    onTestFinished,
  }) => {
    const queueNames = [
      await openWithAttempts(50),
      await openWithAttempts(50, { FifoQueue: true }),
    ];
    const names = messages.map((_, index) => `${number}-${String(index).padStart(2, '0')}`);
    for (const [parity, queueName] of queueNames.entries()) {
      const entries = messages.map(({ action, group }, index) => ({
        messageBody: `${names[index]} ${['stall', 'kill', 'linger', 'linger'][troubleAt.indexOf(index)] ?? action}`,
        ...(parity === 1 && {
          messageGroupId: String(group),
          messageDeduplicationId: String(index),
        }),
      }));
      await trunkline.sendMessageBatch({
        queueName,
        entries: entries.filter((_, index) => index % 2 === parity),
      });
    }

    const directory = await mkdtemp(join(tmpdir(), 'trunkline-model-'));
    const options = { concurrency, ...(kind.includes('atch') && { batchSize, batchWaitMs }) };
    const settings = JSON.stringify({
      library,
      url: database.url,
      queueNames,
      directory,
      kind,
      poolSize,
      options,
    });
    const children = new Set<ChildProcess>();
    let kills = 0;
    function start(): void {
      const child = spawn(process.execPath, [program, settings], {
        stdio: ['pipe', 'inherit', 'ignore'],
      });
      children.add(child);
      child.on('exit', (_, signal) => {
        if (children.delete(child) && signal === 'SIGKILL') {
          kills += 1;
          start();
        }
      });
    }
    function stop(): void {
      for (const child of children) {
        children.delete(child);
        child.kill('SIGKILL');
      }
    }
    onTestFinished(async () => {
      stop();
      await rm(directory, { recursive: true });
    });
    start();
    start();
    const isEmpty = async (queueName: string) =>
      Object.values(await counts(queueName)).every((count) => count === 0);
    await vi.waitUntil(async () => (await Promise.all(queueNames.map(isEmpty))).every(Boolean), {
      timeout: 80_000,
      interval: 200,
    });
    stop();

    const { rows: changes } = await database.pool.query<Change>(
      'select * from changes where queue = any ($1) order by position',
      [queueNames],
    );
    const log: { event: string; handles: string[]; atMs: number }[] = (
      await readFile(join(directory, 'log'), 'utf8')
    )
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line));
    const [starts, successes] = ['start', 'success'].map((wanted) =>
      log.filter(({ event }) => event === wanted),
    );
    const deletes = changes.filter(({ event }) => event === 'delete');
    const receives = changes.filter(({ event }) => event === 'receive');
    expect(kills).toBe(1);

    // Every message is deleted once, under a handle whose handler has reported success, and in the order of its group.
    expect(deletes.map(({ name }) => name).toSorted()).toEqual(names);
    const succeeded = new Set(successes?.flatMap(({ handles }) => handles));
    expect(deletes.filter(({ handle }) => !succeeded.has(handle))).toEqual([]);
    for (const group of new Set(deletes.flatMap((change) => change.group ?? []))) {
      // One statement deletes the messages of a batch in any order, so the order of handler calls is what counts.
      const order = successes
        ?.flatMap(({ handles }) => handles)
        .flatMap(
          (handle) =>
            deletes.find((change) => change.handle === handle && change.group === group)?.name ??
            [],
        );
      expect([...new Set(order)]).toEqual([...new Set(order)].toSorted());
    }
    if (kind.startsWith('transactional')) {
      const { rows } = await database.pool.query(
        'select name from effects where name = any ($1) order by name',
        [names],
      );
      expect(rows.map(({ name }) => name)).toEqual(names);
    }

    // No handler starts on a message whose visibility timeout has ended.
    const hiddenUntilMs = (handle: string) =>
      Math.max(
        ...changes
          .filter(
            (change) => change.handle === handle && ['receive', 'extend'].includes(change.event),
          )
          .map(({ visibleAtMs }) => visibleAtMs),
      );
    expect(
      starts?.filter(({ handles, atMs }) =>
        handles.some((handle) => atMs > hiddenUntilMs(handle) + suspendedMs),
      ),
    ).toEqual([]);

    // A message that was interrupted twice in a row comes alone.
    expect(receives.some(({ wasUnanswered }) => wasUnanswered)).toBe(true);
    const suspects = new Set(
      receives.filter(({ interruptions }) => Number(interruptions) > 1).map(({ handle }) => handle),
    );
    expect(
      starts?.filter(
        ({ handles }) => handles.length > 1 && handles.some((handle) => suspects.has(handle)),
      ),
    ).toEqual([]);

    // A message of the standard queue that goes back without a handler call keeps its place.
    const started = new Set(starts?.flatMap(({ handles }) => handles));
    expect(
      changes.filter(
        ({ event, group, handle, isGivenBack }) =>
          event === 'answer' && group === null && !started.has(handle) && !isGivenBack,
      ),
    ).toEqual([]);
  },
);

// The processes rarely have a group waiting for its handler while a batch gathers, so this drives the waiting directly.
it('starts the messages of a FIFO group, and those of a receive that came alone, in one batch', async () => {
  const batchSize = 4;
  const groups = ['a', 'b', 'c', 'd'];
  const group = fc.constantFrom(...groups);
  const step = fc.record({
    busy: fc.uniqueArray(group, { maxLength: 2 }),
    received: fc.array(group, { maxLength: batchSize }),
    isAlone: fc.constantFrom(true, false, false, false),
    hasFreeTicket: fc.boolean(),
  });
  const property = fc.property(fc.array(step, { minLength: 5 }), (steps) => {
    const waiting = new Waiting({ batchSize, canGiveBack: false, onDue() {} });
    const units: Delivery[][] = [];
    const batches: Delivery[][] = [];
    for (const { busy, received, isAlone, hasFreeTicket } of steps) {
      waiting.block(busy.map((fifoGroup) => ({ fifoGroup })));
      waiting.unblock(
        groups.filter((name) => !busy.includes(name)).map((fifoGroup) => ({ fifoGroup })),
      );
      const deliveries = received.map(
        (messageGroupId) => new Delivery({ messageGroupId, sequenceNumber: '1' } as Message, 0, 30),
      );
      waiting.add(deliveries, { gatherMs: 300_000, hasTickets: true, isAlone });
      for (const name of new Set(received)) {
        units.push(deliveries.filter(({ fifoGroup }) => isAlone || fifoGroup === name));
      }
      batches.push(hasFreeTicket ? waiting.take() : []);
    }
    waiting.unblock(groups.map((fifoGroup) => ({ fifoGroup })));
    waiting.endGathering();
    batches.push(...units.map(() => waiting.take()));
    waiting.watch();

    const batchOf = (delivery: Delivery) => batches.findIndex((batch) => batch.includes(delivery));
    expect(waiting.isEmpty).toBe(true);
    expect(units.filter((unit) => new Set(unit.map(batchOf)).size > 1)).toEqual([]);
    expect(batches.filter(({ length }) => length > batchSize)).toEqual([]);
  });
  await fc.assert(property, { numRuns: runLength({ quick: 200, full: 5_000 }) });
});
