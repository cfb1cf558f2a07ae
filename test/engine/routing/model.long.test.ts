import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { applyQueues } from '../../../src/admin/declared-queues/apply.ts';
import { defaults } from '../../../src/sqs/defaults.ts';
import { requireDefined } from '../../support/values.ts';
import { arnOf, deadLettersTo, type Name, names, useCluster } from './cluster.ts';

/**
 * Random histories over three databases. Every accepted message must be delivered once, and in a FIFO queue after the
 * earlier ones of its sender. MODEL_SEEDS sets the number of histories.
 */

const cluster = useCluster();
const { sql, http, down } = cluster;

const seeds = Array.from(
  { length: Number(process.env['MODEL_SEEDS'] ?? 8) },
  (_, index) => index + 1,
);
const stepsPerHistory = 120;
const shortRetention = { MessageRetentionPeriod: '3600' };

interface Expected {
  queue: string;
  sender: string;
  number: number;
  isDeadLetter?: boolean;
  /** Its send failed, or its queue was deleted. */
  isOptional: boolean;
}

class History {
  readonly faults: string[] = [];
  readonly log: string[] = [];
  delivered = 0;
  readonly #draws: number[];
  readonly #source: string;
  readonly #dead: string;
  readonly #isFifo: boolean;
  readonly #expected = new Map<string, Expected>();
  readonly #lastNumbers = new Map<string, number>();
  readonly #withLongRetention = new Set<string>();
  #number = 0;

  constructor(seed: number, draws: number[]) {
    this.#draws = draws;
    this.#isFifo = seed % 4 !== 0;
    this.#source = `source-${seed}${this.#isFifo ? '.fifo' : ''}`;
    this.#dead = this.#source.replace('source', 'dead');
  }

  async play(): Promise<void> {
    const queues = [this.#dead, this.#source];
    for (const queue of queues) {
      await cluster.create(queue, this.#pick(names), shortRetention);
      await this.#connect(queue);
    }
    const actions: [number, string, (queue: string, at: Name) => unknown][] = [
      [10, 'send by SQL', (queue) => this.#sendBySql(queue)],
      [2, 'send by HTTP', (queue) => this.#sendByHttp(queue)],
      [2, 'consume', (queue) => this.#consume(queue)],
      [3, 'dead-letter', () => this.#deadLetter()],
      [2, 'redrive', () => http('StartMessageMoveTask', { SourceArn: arnOf(this.#dead) })],
      [6, 'set attributes', (queue) => this.#raiseRetention(queue)],
      [2, 'age', (queue) => this.#withLongRetention.has(queue) && cluster.age(queue)],
      [5, 'move', (queue, at) => this.#move(queue, at)],
      [1, 'recreate', (queue, at) => this.#recreate(queue, at)],
      [2, 'outage', (_, at) => cluster.setDown(at)],
      [3, 'recovery', () => cluster.setDown()],
      [
        8,
        'some services',
        () => cluster.runServices(cluster.services.filter(() => this.#pick([true, false]))),
      ],
      [3, 'maintain', () => cluster.maintain()],
      [3, 'crashing reconciler', () => this.#crashing(cluster.reconcile)],
      [2, 'crashing services', () => this.#crashing(cluster.runServices)],
    ];
    const weighted = actions.flatMap((action) => Array.from({ length: action[0] }, () => action));
    for (let step = 0; step < stepsPerHistory; step += 1) {
      const [[, name, act], queue, at] = [
        this.#pick(weighted),
        this.#pick(queues),
        this.#pick(names),
      ];
      this.log.push(`${name} ${queue} ${at} (after message ${this.#number})`);
      await act(queue, at);
    }
    cluster.setDown();
    await cluster.settle();
    for (const queue of queues) {
      await this.#consume(queue);
    }
    for (const [body, { isOptional }] of this.#expected) {
      if (!isOptional) {
        this.faults.push(`lost: ${body}`);
      }
    }
  }

  #pick<Item>(items: readonly Item[]): Item {
    return requireDefined(items[requireDefined(this.#draws.pop()) % items.length]);
  }

  /** Undefined during a handover. */
  async #homeOf(queue: string): Promise<Name | undefined> {
    const text = 'select from trunkline.queues where name = $1 and forwards_to is null';
    const found = await Promise.all(names.map((name) => sql(name, text, queue)));
    expect(found.flat().length).toBeLessThan(2);
    return names.find((_, index) => found[index]?.length);
  }

  async #connect(queue: string): Promise<void> {
    for (const name of names) {
      await cluster.forward(queue, name);
    }
    if (queue === this.#source) {
      await cluster.set(queue, deadLettersTo(this.#dead, 1_000));
    }
  }

  async #crashing(work: () => Promise<unknown>): Promise<void> {
    let remaining = this.#pick(Array.from({ length: 80 }, (_, index) => index));
    cluster.faults.isCut = () => remaining-- <= 0;
    await work();
    cluster.faults.isCut = () => false;
  }

  async #send(
    queue: string,
    sender: string,
    send: (body: string) => Promise<boolean>,
  ): Promise<void> {
    const number = ++this.#number;
    const body = `${sender}-${number}`;
    this.#expected.set(body, { queue, sender, number, isOptional: !(await send(body)) });
  }

  async #sendBySql(queue: string): Promise<void> {
    for (const name of names) {
      await this.#send(queue, name, (body) =>
        cluster.send(name, queue, [body], name).then(
          () => true,
          (error) => {
            expect(error.code).toBe('TQ001');
            return false;
          },
        ),
      );
    }
  }

  async #sendByHttp(queue: string): Promise<void> {
    await this.#send(queue, 'http', async (body) => {
      const message = {
        MessageBody: body,
        MessageGroupId: 'http',
        ...(this.#isFifo && { MessageDeduplicationId: body }),
      };
      const { status } = await cluster.maintaining(
        http('SendMessage', { QueueUrl: queue, ...message }),
      );
      expect([200, 503]).toContain(status);
      return status === 200;
    });
  }

  #deliver(queue: string, body: string): Expected | undefined {
    const message = this.#expected.get(body);
    this.#expected.delete(body);
    this.delivered += 1;
    if (message === undefined) {
      this.faults.push(`duplicated: ${body}`);
      return undefined;
    }
    const stream = `${queue} ${message.sender}`;
    if (
      this.#isFifo &&
      !message.isOptional &&
      message.number < (this.#lastNumbers.get(stream) ?? 0)
    ) {
      this.faults.push(`reordered: ${body} in ${stream}`);
    }
    this.#lastNumbers.set(stream, message.number);
    return message;
  }

  async #consume(queue: string): Promise<void> {
    const home = await this.#homeOf(queue);
    for (const body of home ? await cluster.take(home, queue) : []) {
      this.#deliver(queue, body);
    }
  }

  async #deadLetter(): Promise<void> {
    const home = await this.#homeOf(this.#source);
    const hasRoute =
      home && (await sql(home, 'select trunkline.list_queues($1)', this.#dead)).length > 0;
    // A standard message keeps its age, so a short retention would expire it rightly.
    if (!hasRoute || !(this.#isFifo || this.#withLongRetention.has(this.#dead))) {
      return;
    }
    const text = `select body, message_group_id, trunkline.dead_letter_message($1, receipt_handle, 'test')
      from trunkline.receive_message($1, 4)`;
    for (const { body, message_group_id } of await sql(home, text, this.#source)) {
      this.#deliver(this.#source, body);
      this.#expected.set(body, {
        queue: this.#dead,
        sender: `dead ${message_group_id}`,
        number: ++this.#number,
        isDeadLetter: true,
        isOptional: false,
      });
    }
  }

  async #raiseRetention(queue: string): Promise<void> {
    const attributes = { MessageRetentionPeriod: `${1_000_000 + this.log.length}` };
    const entry = this.#pick(['HTTP', 'HTTP', 'SQL', 'apply']);
    const home = await this.#homeOf(queue);
    if (entry === 'HTTP' || home === undefined) {
      const { status } = await http('SetQueueAttributes', {
        QueueUrl: queue,
        Attributes: attributes,
      });
      if (status !== 200) {
        expect(status).toBe(503);
        return;
      }
    } else if (entry === 'SQL') {
      await sql(home, 'select trunkline.set_queue_attributes($1, $2)', queue, attributes);
    } else {
      const declared = { name: queue, attributes, tags: {}, place: '', attributePlaces: {} };
      await applyQueues(cluster.stores[home].pool, [declared], defaults);
    }
    this.#withLongRetention.add(queue);
  }

  async #move(queue: string, to: Name): Promise<void> {
    const isInterrupted = this.#pick([true, false, false]);
    const home = await this.#homeOf(queue);
    const obstacles = await cluster.everywhere(
      `select from trunkline.queues where name = $1 and num_nonnulls(moves_from, moves_to, detour_id) > 0
      union all
      select from trunkline.message_move_tasks where source_name = $1 and status = 'RUNNING'`,
      queue,
    );
    if (home === undefined || home === to || obstacles.length > 0) {
      return;
    }
    if (isInterrupted || down.size > 0) {
      await this.#interruptMove(queue, home, to);
    } else {
      await cluster.move(queue, to);
    }
  }

  async #interruptMove(queue: string, home: Name, to: Name): Promise<void> {
    const text =
      'select trunkline._queue_to_move(id, $2) from trunkline.queues where name = $1 and forwards_to is null';
    await sql(home, text, queue, to);
    await this.#crashing(cluster.reconcile);
  }

  async #recreate(queue: string, at: Name): Promise<void> {
    const isBySql = this.#pick([true, false]);
    const home = await this.#homeOf(queue);
    if (isBySql && home !== undefined) {
      const attributes = { ...shortRetention, ...(this.#isFifo && { FifoQueue: 'true' }) };
      await sql(
        home,
        'select trunkline.delete_queue($1), trunkline.create_queue($1, $2)',
        queue,
        attributes,
      );
      cluster.setDown();
    } else {
      await http('DeleteQueue', { QueueUrl: queue });
      cluster.setDown();
      await expect
        .poll(async () => (await http('DeleteQueue', { QueueUrl: queue })).status)
        .toBe(400);
      // As after a minute, when the name is free in all databases.
      await sql('a', 'delete from trunkline.queue_reservations');
      await cluster.create(queue, at, shortRetention);
    }
    this.#withLongRetention.delete(queue);
    for (const message of this.#expected.values()) {
      // A dead letter may have been redriven.
      message.isOptional ||= message.queue === queue || message.isDeadLetter === true;
    }
    await this.#sendBySql(queue);
    await this.#connect(queue);
  }
}

it.each(seeds)('loses, duplicates and reorders nothing in history %i', async (seed) => {
  const draws = await fc.sample(fc.noBias(fc.nat()), { seed, numRuns: 20 * stepsPerHistory });
  const history = new History(seed, draws);
  await history.play();
  expect(history.faults, history.log.join('\n')).toEqual([]);
  expect(history.delivered).toBeGreaterThan(0);
});
