import * as fc from 'fast-check';
import type { Client } from 'pg';
import { beforeAll, expect, it } from 'vitest';
import { advanceCommitHorizon, expireMessages } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { runTasks, startTask } from '../../support/move-tasks.ts';
import { runLength } from '../../support/run-length.ts';
import { openSession } from '../../support/sessions.ts';
import { changeVisibility, countMessages } from '../../support/standard-calls.ts';
import { findNoisyGroupsOnce, noisyGroups } from '../fair-queues/fair-calls.ts';
import { type Message, Model, maxReceiveCount, Transaction } from './model.ts';
import { priorityOf, TenantQueue } from './tenant-queue.ts';

const database = useDatabase();

// The public functions take no time, so this database's copies read a clock that the test sets. It is a sequence
// because open transactions must see it move.
beforeAll(async () => {
  await database.pool.query(
    `create sequence public.clock;
    create function public.read_clock() returns timestamptz language plpgsql as $$ begin
      return timestamptz 'epoch' + pg_sequence_last_value('public.clock') * interval '1 millisecond';
    end $$;
    do $$
    declare
      clocks constant text := '(clock|transaction)_timestamp[(][)]';
      definition text;
    begin
      for definition in
        select pg_get_functiondef(oid) from pg_proc where pronamespace = 'trunkline'::regnamespace and prokind = 'f'
      loop
        continue when definition !~ clocks;
        execute regexp_replace(definition, clocks, 'public.read_clock()', 'g');
      end loop;
    end $$;
    update trunkline.settings set purge_cooldown_seconds = 0`,
  );
});

const oneOf = fc.constantFrom;
const anyLimit = oneOf(1, 2, 2, 3, 40, null);
const content = {
  group: oneOf('a', 'a', 'a', 'b', 'b', 'c', 'd', null),
  level: oneOf(0, 0, 1, 2),
  delay: oneOf(0, 0, 0, 0, 3, 20),
};
const step = <const Name extends string, Fields>(
  weight: number,
  name: Name,
  fields: { [Key in keyof Fields]: fc.Arbitrary<Fields[Key]> },
) => ({
  weight,
  arbitrary: fc
    .tuple(fc.nat(2), fc.nat(999), fc.record<Fields>(fields))
    .map(([session, pick, values]) => ({ ...values, do: name, session, pick })),
});
const anyStep = fc.oneof(
  step(14, 'send', { ...content, count: oneOf(1, 1, 2, 5, 25, 70) }),
  step(5, 'send keyed', content),
  step(24, 'receive', { wanted: oneOf(1, 1, 2, 10, 50), timeout: oneOf(0, 2, 2, 30, 600) }),
  step(7, 'delete', { count: oneOf(1, 1, 100) }),
  step(2, 'cancel held', {}),
  step(3, 'heartbeat', { seconds: oneOf(0, 2, 30) }),
  step(3, 'fail', { seconds: oneOf(0, 2, 30) }),
  step(2, 'release', { seconds: oneOf(0, 2) }),
  step(2, 'give back', {}),
  step(3, 'dead-letter', {}),
  step(2, 'redrive', {}),
  step(2, 'move', {}),
  step(4, 'begin', {}),
  step(7, 'end', { by: oneOf('commit', 'commit', 'rollback') }),
  step(7, 'wait', { seconds: oneOf(1, 2, 2, 11, 35, 400) }),
  step(3, 'limit groups', { limit: anyLimit }),
  step(1, 'limit queue', { limit: oneOf(null, null, 3, 8) }),
  step(2, 'retain', { seconds: oneOf(60, 120, 259_200) }),
  step(1, 'pause', {}),
  step(1, 'purge', {}),
  step(4, 'advance horizon', {}),
  step(12, 'skip groups', { batch: oneOf(1, 2, 7, 50, 5000, 5000), times: oneOf(1, 1, 3) }),
  step(5, 'find noisy groups', { batch: oneOf(7, 5000), times: oneOf(1, 3) }),
  step(2, 'reap slots', {}),
  step(1, 'expire', { batch: oneOf(1, 1000) }),
);
type Step = typeof anyStep extends fc.Arbitrary<infer Value> ? Value : never;
type StepOf<Name> = Extract<Step, { do: Name }>;

// Single steps rarely line up like this. In each sequence, a message changes behind a scan or a slot.
const anySequence = fc
  .tuple(fc.record(content), fc.record(content), fc.nat(3))
  .map(([one, other, number]): Step[] => {
    const alone = { session: 0, pick: 1 };
    const inside = { session: 1, pick: 1 };
    const send: Step = { ...alone, do: 'send', ...one, delay: 0, count: 25 };
    const pass: Step = { ...alone, do: 'skip groups', batch: 5000, times: 3 };
    const receive: Step = { ...alone, do: 'receive', wanted: 50, timeout: 2 };
    const begin: Step = { ...inside, do: 'begin' };
    const commit: Step = { ...inside, do: 'end', by: 'commit' };
    const keyed: Step = { ...alone, do: 'send keyed', ...one, delay: 0 };
    const retain = (seconds: 60 | 259_200): Step => ({ ...alone, do: 'retain', seconds });
    const wait = (seconds: 2 | 35): Step => ({ ...alone, do: 'wait', seconds });
    const sequences: Step[][] = [
      [begin, { ...inside, do: 'send', ...other, delay: 0, count: 1 }, send, pass, commit],
      [keyed, send, pass, { ...keyed, ...other, delay: 0 }],
      [send, receive, begin, { ...inside, do: 'heartbeat', seconds: 30 }, wait(2), receive, commit],
      [retain(60), send, wait(35), keyed, send, wait(35), pass, retain(259_200)],
    ];
    return [...(sequences[number] ?? []), receive];
  });
const anySteps = fc
  .array(fc.oneof({ weight: 14, arbitrary: fc.tuple(anyStep) }, anySequence), {
    minLength: 60,
    maxLength: 90,
  })
  .map((steps) => steps.flat());

let clock = Date.now();

/** Applies each step to a queue and to its model. The first session never opens a transaction. */
class Run {
  readonly model: Model;
  readonly #queue: TenantQueue;
  readonly #dead: TenantQueue;
  readonly #sessions: Client[];
  readonly #transactions = new Map<number, Transaction>();
  #session = 0;
  #lastBody = 0;

  constructor(queue: TenantQueue, dead: TenantQueue, sessions: Client[], limit: number | null) {
    this.model = new Model(clock, limit);
    this.#queue = queue;
    this.#dead = dead;
    this.#sessions = sessions;
  }

  async apply(step: Step) {
    clock += step.do === 'wait' ? step.seconds * 1000 : 1;
    this.model.now = clock;
    await this.#queue.pool.query(`select setval('public.clock', $1)`, [clock]);
    this.#session = step.session;
    await this.#perform(step);
    this.model.checkLimit();
  }

  /** Ends all that could hold a message back, and checks that the queue then empties. */
  async drain() {
    const common = { session: 0, pick: 0 };
    await this.#commitAll();
    await this.apply({ ...common, do: 'limit queue', limit: null });
    await this.apply({ ...common, do: 'wait', seconds: 400 });
    await this.apply({ ...common, do: 'wait', seconds: 400 });
    await this.#setPaused(false);
    const { model } = this;
    for (let round = 0; model.queued().some((each) => !model.isExpired(each)); round += 1) {
      expect(round, 'receives to drain the queue').toBeLessThan(100);
      // A low limit would take hundreds of receives.
      if (round === 3 && model.limit !== null) {
        await this.apply({ ...common, do: 'limit groups', limit: 40 });
      }
      await this.apply({ ...common, do: 'receive', wanted: 50, timeout: 600 });
      await this.apply({ ...common, do: 'delete', count: 100 });
    }
  }

  get #client(): Client {
    return this.#sessions[this.#session] ?? expect.unreachable();
  }

  get #transaction(): Transaction | undefined {
    return this.#transactions.get(this.#session);
  }

  /** Calls a function whose first argument is the queue's name. */
  async #call(call: string, ...values: unknown[]) {
    return (
      await this.#client.query(`select * from trunkline.${call}`, [this.#queue.name, ...values])
    ).rows;
  }

  async #perform(step: Step) {
    switch (step.do) {
      case 'send':
        return this.#send(step);
      case 'send keyed':
        return this.#sendKeyed(step);
      case 'receive':
        return this.#receive(step);
      case 'delete':
      case 'cancel held':
      case 'heartbeat':
      case 'fail':
      case 'release':
      case 'give back':
      case 'dead-letter':
        return this.#useHandle(step);
      case 'begin':
        if (step.session > 0 && !this.#transaction) {
          const transaction = new Transaction();
          this.#transactions.set(step.session, transaction);
          this.model.open.add(transaction);
          await this.#client.query('begin');
        }
        return;
      case 'end':
        return this.#end(step.by);
      default:
        this.#session = 0;
        return this.#administer(step);
    }
  }

  async #administer(step: Step) {
    const { model } = this;
    const client = this.#client;
    if (step.do === 'limit groups') {
      await this.#queue.setLimit(step.limit);
      model.setLimit(step.limit);
    } else if (step.do === 'limit queue') {
      // The queue's own limit does not count receives that were open when it was set.
      await this.#commitAll();
      await this.#call('set_queue_limits($1, max_in_flight => $2)', step.limit);
      model.maxInFlight = step.limit;
    } else if (step.do === 'retain') {
      await this.#call('set_queue_attributes($1, $2::jsonb)', {
        MessageRetentionPeriod: String(step.seconds),
      });
      model.retentionSeconds = step.seconds;
    } else if (step.do === 'pause') {
      await this.#setPaused(!model.isPaused);
    } else if (step.do === 'wait' && model.isPaused) {
      await this.#setPaused(false);
    } else if (step.do === 'purge') {
      await this.#call('purge_queue($1)');
      model.changeAll(null);
      model.hasNoisyGroups = false;
    } else if (step.do === 'advance horizon') {
      await advanceCommitHorizon(client);
    } else if (step.do === 'skip groups') {
      for (let count = 0; count < step.times; count += 1) {
        await advanceCommitHorizon(client);
        await this.#call(`_skip_groups((trunkline._find_queue($1, 'any')).id, $2)`, step.batch);
      }
    } else if (step.do === 'find noisy groups') {
      const id = await this.#queue.id();
      for (let count = 0; count < step.times; count += 1) {
        await findNoisyGroupsOnce(client, id, undefined, step.batch);
      }
      model.hasNoisyGroups = (await noisyGroups(client, id)).length > 0;
    } else if (step.do === 'reap slots') {
      await client.query('select trunkline._reap_group_slots(100000)');
    } else if (step.do === 'expire') {
      await expireMessages(client, step.batch);
      const stored = await this.#bodiesIn(this.#queue);
      for (const message of model.queued().filter(({ body }) => !stored.has(body))) {
        expect(model.isExpired(message)).toBe(true);
        model.write(undefined, message, null);
      }
    } else if (step.do === 'redrive' || step.do === 'move') {
      await this.#redrive(step.do === 'move');
    }
  }

  async #setPaused(isPaused: boolean) {
    await this.#call(isPaused ? 'pause_queue($1)' : 'resume_queue($1)');
    this.model.isPaused = isPaused;
  }

  async #end(by: 'commit' | 'rollback') {
    if (this.#transaction) {
      await this.#client.query(by);
      this.model.end(this.#transaction, by === 'commit');
      this.#transactions.delete(this.#session);
    }
  }

  async #commitAll() {
    for (const session of [...this.#transactions.keys()]) {
      this.#session = session;
      await this.#end('commit');
    }
    this.#session = 0;
  }

  #newMessage({ group, level, delay }: StepOf<'send' | 'send keyed'>): Message {
    const body = String(++this.#lastBody);
    return { body, group, level, sentAt: clock, visibleAt: clock + delay * 1000, receives: 0 };
  }

  async #send(step: StepOf<'send'>) {
    const messages = Array.from({ length: step.count }, () => this.#newMessage(step));
    const attributes = step.level === 0 && step.pick % 2 === 0 ? null : priorityOf(step.level);
    if (step.count === 1) {
      await this.#call(
        'send_message($1, $2, $3::integer, $4::jsonb, $5)',
        ...[messages[0]?.body, step.delay, attributes, step.group],
      );
    } else {
      await this.#call(
        `send_message_batch(
          $1, $2::text[], delay_seconds => $3::integer[], message_attributes => $4::jsonb[], message_group_ids => $5
        )`,
        messages.map(({ body }) => body),
        ...[step.delay, attributes, step.group].map((value) => messages.map(() => value)),
      );
    }
    for (const message of messages) {
      this.model.write(this.#transaction, message);
    }
  }

  /** Replaces a message that has never been received, if there is one. */
  async #sendKeyed(step: StepOf<'send keyed'>) {
    const { model } = this;
    const by = this.#transaction;
    const waiting = model.queued(by).filter(
      (each) =>
        each.key &&
        !model.isExpired(each) &&
        !model.isLocked(each, by) &&
        // An open transaction leaves a due message to receives, which the model of keys covers.
        (!by || each.visibleAt > clock),
    );
    const old = step.pick % 4 === 0 ? undefined : waiting.at(-1);
    const message = this.#newMessage(step);
    const key = old?.key ?? message.body;
    const [sent] = await this.#call(
      `send_keyed_message(
        $1, $2, $3, on_conflict => 'replace', delay_seconds => $4::integer, message_group_id => $5,
        message_attributes => $6::jsonb
      )`,
      ...[key, message.body, step.delay, step.group, priorityOf(step.level)],
    );
    let placeFrom: number | undefined;
    if (old && sent.outcome === 'replaced') {
      model.write(by, old, null);
      placeFrom = step.delay === 0 ? Math.min(old.placeFrom ?? old.visibleAt, clock) : undefined;
    } else if (old) {
      // A receive in an open transaction may have locked it without delivering it.
      expect(model.open.size).toBeGreaterThan(0);
      model.write(by, old, { key: undefined });
    }
    model.write(by, message, { key, placeFrom });
  }

  async #receive({ wanted, timeout }: StepOf<'receive'>) {
    const { model } = this;
    await this.#checkReports();
    const deliveries = await this.#queue.receive(wanted, timeout, this.#client);
    const bodies = deliveries.map(({ body }) => body);
    for (const [index, message] of model
      .checkReceive(this.#transaction, wanted, bodies)
      .entries()) {
      model.write(this.#transaction, message, {
        handle: deliveries[index]?.receipt_handle,
        visibleAt: clock + timeout * 1000,
        receives: message.receives + 1,
        key: undefined,
        placeFrom: undefined,
        isExempt: false,
        isGivenBack: false,
      });
    }
    await this.#findDeadLetters((each) => model.isExhausted(each) && each.visibleAt <= clock);
  }

  async #checkReports() {
    const { model } = this;
    const isDue = model.isDue();
    if (isDue !== undefined) {
      expect(await this.#queue.isDue(), 'due').toBe(isDue);
    }
    const queued = model.queued();
    const counts = await countMessages(this.#queue.pool, await this.#queue.id());
    if (!queued.some(model.isExpired)) {
      expect(counts.visible + counts.inFlight + counts.delayed, 'counted').toBe(queued.length);
      expect(counts.visible, 'visible').toBe(
        queued.filter((each) => each.visibleAt <= clock).length,
      );
    }
  }

  async #useHandle(
    step: StepOf<
      'delete' | 'cancel held' | 'heartbeat' | 'fail' | 'release' | 'give back' | 'dead-letter'
    >,
  ) {
    const { model } = this;
    const by = this.#transaction;
    // Another transaction may have locked a message whose timeout has ended, and the call would wait for it.
    const isAlone = model.open.size === (by ? 1 : 0);
    const usable = model
      .queued(by)
      .filter((each) => each.handle && !model.isExpired(each) && !model.isLocked(each, by))
      .filter((each) => isAlone || model.isHeld(each));
    const message = usable[step.pick % usable.length];
    if (!message?.handle) {
      return;
    }
    const { handle } = message;
    const seconds = 'seconds' in step ? step.seconds : 0;
    const visibleAt = clock + seconds * 1000;
    if (step.do === 'delete') {
      const messages = step.count === 1 ? [message] : usable;
      await this.#call(
        'delete_message_batch($1, $2)',
        messages.map((each) => each.handle),
      );
      for (const each of messages) {
        model.write(by, each, null);
      }
      return;
    }
    if (step.do === 'cancel held') {
      const ids =
        'array(select message_id from trunkline.messages where queue_id = $2 and body = $3)';
      const rows = await this.#call(
        `cancel_messages($1, ${ids})`,
        await this.#queue.id(),
        message.body,
      );
      expect(rows).toMatchObject([{ outcome: 'discarded' }]);
      model.write(by, message, null);
      return;
    }
    if (step.do === 'heartbeat') {
      const [outcome] = await changeVisibility(this.#client, await this.#queue.id(), [
        { receiptHandle: handle, timeoutSeconds: seconds },
      ]);
      const hasLostSlot =
        (model.limit ?? model.maxInFlight) !== null && seconds > 0 && !model.isHeld(message);
      expect(outcome).toBe(hasLostSlot ? 'stale' : 'changed');
      model.write(by, message, hasLostSlot ? {} : { visibleAt });
      return;
    }
    if (step.do === 'dead-letter') {
      await this.#call(`dead_letter_message($1, $2, 'reason')`, handle);
    } else if (step.do === 'fail') {
      await this.#call(`fail_message($1, $2, 'error', $3::integer)`, handle, seconds);
    } else if (step.do === 'release') {
      await this.#call('release_message($1, $2, $3::integer)', handle, seconds);
    } else {
      await this.#call('_release_messages_for_consumer($1, array[$2], 0, true)', handle);
    }
    model.write(by, message, {
      visibleAt,
      handle: undefined,
      receives: message.receives - (step.do === 'fail' ? 0 : 1),
      isGivenBack: step.do === 'give back',
    });
    const mayBeLast =
      step.do === 'dead-letter' ||
      (step.do === 'fail' && model.isExhausted(message)) ||
      message.sentAt + model.retentionSeconds * 1000 <= visibleAt + 60_000;
    await this.#findDeadLetters(({ body }) => body === message.body && mayBeLast);
  }

  async #bodiesIn({ name }: TenantQueue): Promise<Set<string>> {
    const { rows } = await this.#client.query(
      'select body from trunkline.messages where queue_id = (select id from trunkline.queues where name = $1)',
      [name],
    );
    return new Set(rows.map(({ body }) => body));
  }

  /** The engine chooses when it moves an exhausted message, so the model only checks that it was allowed to. */
  async #findDeadLetters(isAllowed: (message: Message) => boolean) {
    const dead = await this.#bodiesIn(this.#dead);
    for (const message of this.model.queued(this.#transaction)) {
      if (dead.has(message.body)) {
        expect(isAllowed(message), `${message.body} may be dead-lettered`).toBe(true);
        this.model.write(this.#transaction, message, { isDead: true, handle: undefined });
      }
    }
  }

  async #redrive(isTask: boolean) {
    const dead = () => this.model.view().filter((each) => each.isDead);
    if (dead().length === 0) {
      return;
    }
    const id = await this.#dead.id();
    if (isTask) {
      await this.#commitAll();
      await startTask(this.#client, id);
      await runTasks(this.#client, { limit: 2 });
    } else {
      await this.#client.query(
        'select trunkline.redrive_messages($1, array(select message_id from trunkline.messages where queue_id = $2))',
        [this.#dead.name, id],
      );
    }
    const fresh = { isDead: false, isGivenBack: false, receives: 0, sentAt: clock };
    for (const message of dead()) {
      this.model.write(undefined, message, { ...fresh, visibleAt: clock });
    }
  }
}

it('holds each group to its limit, delivers by priority and age, and strands nothing', {
  timeout: runLength({ quick: 600_000, full: 1_800_000 }),
}, async () => {
  const first = await openSession(database);
  const sessions = [first, await openSession(database), await openSession(database)];
  for (const session of sessions) {
    // The steps run one at a time, so a wait for a lock would never end.
    await session.query(`set lock_timeout = '10s'`);
  }
  await first.query(`select setval('public.clock', $1)`, [clock]);

  // Each run omits some of the steps that reset the queue's state, so that it reaches deeper ones.
  const anyOmitted = fc.subarray<Step['do']>(['purge', 'pause', 'limit groups', 'limit queue']);
  const property = fc.property(anyLimit, anySteps, anyOmitted, async (limit, steps, omitted) => {
    const dead = await TenantQueue.create(first, null, { MessageRetentionPeriod: '1209600' });
    const deadLetterTargetArn = `arn:aws:sqs:us-east-1:000000000000:${dead.name}`;
    const queue = await TenantQueue.create(first, limit, {
      MessageRetentionPeriod: '259200',
      RedrivePolicy: JSON.stringify({ deadLetterTargetArn, maxReceiveCount }),
    });
    const run = new Run(queue, dead, sessions, limit);
    try {
      for (const step of steps.filter((each) => !omitted.includes(each.do))) {
        await run.apply(step);
      }
      await run.drain();
    } finally {
      await Promise.all(sessions.map((session) => session.query('rollback')));
      for (const { name } of [queue, dead]) {
        await first.query('select trunkline.delete_queue($1)', [name]);
      }
    }
  });
  // The engine's random choices make shrinking unreliable.
  await fc.assert(property, {
    plugins: [fc.unbiased()],
    numRuns: runLength({ quick: 5, full: 150 }),
    endOnFailure: true,
  });
});
