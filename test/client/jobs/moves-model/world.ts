import type { Pool } from 'pg';
import { type Job, Trunkline } from '../../../../src/client/index.ts';
import { applyQueues } from '../../../../src/entries/migrate/index.ts';
import type { Call } from '../../../admin/console/console-port.ts';
import { commandsFor } from '../../../support/command.ts';
import type { TestDatabase } from '../../../support/database.ts';
import { type Move, readMoves } from './ledger.ts';

/** Jobs move from the old name to the new one, and never back. */
export const names = ['old', 'new'] as const;
export const deadLetterQueues = ['dead-1', 'dead-2'] as const;
export const queueNames = [...names, ...deadLetterQueues, 'parked'] as const;
export type Name = (typeof names)[number];

/** When a call began and ended, on the clock of {@link World.tick}. */
export interface Span {
  began: number;
  ended: number;
}

export interface Sent extends Span {
  number: number;
  customer: string;
  messageId: string;
}

export interface Started extends Span {
  number: number;
  body: string;
  queueName: Name;
  messageId: string;
  receiptHandle: string;
}

export interface Erasure extends Span {
  customer: string;
  /** Whether it promises to have removed this job. */
  reaches(job: Sent, moves: Move[]): boolean;
}

/** The application, and what it has seen so far. A customer is the key and the group of its jobs. */
export class World {
  readonly pool: Pool;
  readonly trunkline: Trunkline<Pool>;
  readonly jobs: Record<Name, Job<unknown>>;
  readonly commands: ReturnType<typeof commandsFor>;
  readonly console: Call;
  readonly sent: Sent[] = [];
  readonly started: Started[] = [];
  readonly running: Started[] = [];
  readonly cancels: (Span & { customer: string })[] = [];
  readonly erasures: Erasure[] = [];
  /** Each move, with a time by which it had committed. */
  readonly moves = new Map<string, Move & { seen: number }>();
  /** What the calls that move jobs themselves have reported. A retry may only have ended a backoff. */
  readonly reported = { moved: 0, retried: 0 };
  /** How many jobs each task has moved. A queue remembers only its last ten. */
  readonly tasks = new Map<string, number>();
  readonly #url: string;
  readonly #lastSends = new Map<string, Promise<unknown>>();
  #clock = 0;

  constructor(database: TestDatabase, call: Call) {
    this.pool = database.pool;
    this.#url = database.url;
    this.trunkline = new Trunkline(database.pool);
    this.commands = commandsFor(database, { allowsRemarks: true });
    this.console = call;
    const options = { attempts: 2, deadLetterQueueName: 'dead-1', handler() {}, onFailed() {} };
    this.jobs = {
      old: this.trunkline.defineJob('old', options),
      new: this.trunkline.defineJob('new', options),
    };
  }

  async deploy(): Promise<void> {
    const queues = { 'dead-2': {}, parked: {} };
    await applyQueues(this.#url, { jobs: Object.values(this.jobs), queues }, { log() {} });
  }

  tick(): number {
    this.#clock += 1;
    return this.#clock;
  }

  /** The sends of one customer take turns, so that their numbers say which is newer. */
  inTurn(customer: string, send: () => Promise<void>): Promise<void> {
    const turn = Promise.resolve(this.#lastSends.get(customer)).then(send);
    this.#lastSends.set(customer, turn);
    return turn;
  }

  async noteMoves(): Promise<void> {
    const moves = await readMoves(this.pool);
    const seen = this.tick();
    for (const move of moves) {
      this.moves.getOrInsert(move.id, { ...move, seen });
    }
    const { rows } = await this.pool.query(
      'select task_id as id, moved::integer from trunkline.message_move_progress',
    );
    for (const { id, moved } of rows) {
      this.tasks.set(id, moved);
    }
  }

  /** Returns the rows of a queue, without notices. */
  async stored(queueName: string): Promise<{ id: string; messageId: string }[]> {
    const { rows } = await this.pool.query(
      `select id, message_id as "messageId" from trunkline.messages
      where queue_id = (select id from trunkline.queues where name = $1) and body::jsonb ? 'number'
      order by id`,
      [queueName],
    );
    return rows;
  }
}
