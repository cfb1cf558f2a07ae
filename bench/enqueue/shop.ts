import type { Client } from 'pg';
import type { CloseAtEnd } from '../harness/closers.ts';
import type { Peers } from '../harness/peers.ts';
import { openClient } from '../harness/postgres.ts';
import type { Contender } from './contenders.ts';

/** A backlog gives the indexes their usual two levels. */
const initialOrders = 600;

/** A database in which all contenders place orders. */
export class Shop {
  readonly #url: string;
  readonly #contenders: readonly Contender[];
  readonly #peers: Peers;
  readonly #placed = new Map<Contender, number>();

  constructor(url: string, contenders: readonly Contender[], peers: Peers) {
    this.#url = url;
    this.#contenders = contenders;
    this.#peers = peers;
  }

  /** Gives each contender a turn, in reverse order if the round is even. */
  async takeTurns(work: (contender: Contender) => Promise<unknown>, round = 1): Promise<void> {
    for (const contender of round % 2 === 1 ? this.#contenders : this.#contenders.toReversed()) {
      await this.#peers.attempt(contender.name, () => work(contender));
    }
  }

  async install(owner: Client, closeAtEnd: CloseAtEnd): Promise<void> {
    await owner.query(
      'create table orders (id bigint generated always as identity primary key, customer text not null)',
    );
    const insert =
      'insert into orders (customer) select $1 from generate_series(1, $2) returning id';
    await this.takeTurns(async (contender) => {
      await contender.install(owner, this.#url, closeAtEnd);
      await owner.query(contender.statement(insert), [contender.name, initialOrders]);
      this.#placed.set(contender, initialOrders);
    });
    await owner.query('vacuum analyze');
  }

  async connect({ role }: Contender, closeAtEnd: CloseAtEnd): Promise<Client> {
    const client = await openClient(this.#url, closeAtEnd);
    if (role !== undefined) {
      await client.query(`set role ${role}`);
    }
    return client;
  }

  async placeOrder(contender: Contender, client: Client, isPrepared = true): Promise<void> {
    await client.query({
      ...(isPrepared && { name: 'order' }),
      text: contender.statement('insert into orders (customer) values ($1) returning id'),
      values: [contender.name],
    });
    this.#placed.set(contender, (this.#placed.get(contender) ?? 0) + 1);
  }

  /** Fails a contender unless each of its orders is stored, with exactly one message. */
  verify(owner: Client): Promise<void> {
    return this.takeTurns(async (contender) => {
      const { name, stored } = contender;
      const orders = 'select id from orders where customer = $1';
      const messages =
        stored === undefined
          ? orders
          : `select (body::jsonb ->> 'order')::bigint as id from (${stored}) as stored`;
      const { rows } = await owner.query<{ total: number; paired: number }>(
        `select count(*)::integer as total,
          count(distinct placed.id) filter (where sent.id is not null)::integer as paired
        from (${orders}) as placed
        full join (${messages}) as sent on sent.id = placed.id`,
        [name],
      );
      const [{ total, paired } = { total: 0, paired: 0 }] = rows;
      const placed = this.#placed.get(contender);
      if (total !== placed || paired !== placed) {
        throw new Error(
          `${name} placed ${placed} orders, but stored ${paired} with their messages and ${total - paired} other rows.`,
        );
      }
    });
  }
}
