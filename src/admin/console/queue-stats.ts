import { LRUCache } from 'lru-cache';
import type { Resource } from '../../access/access.ts';
import type { StatementRunner } from '../../postgres/statements/statement.ts';
import { queueDoesNotExist } from '../../sqs/errors.ts';
import type { QueueAddress } from '../../sqs/queue-address.ts';
import type { History } from './shapes.ts';

/** A queue with its figures. */
export interface QueueStats extends Resource {
  /** Null when there is only one. */
  database: string | null;
  isFifo: boolean;
  visible: number;
  inFlight: number;
  retrying: number;
  delayed: number;
  oldestVisibleSeconds: number | null;
  inPerMinute: number | null;
  outPerMinute: number | null;
  deadLetterQueue: Resource | undefined;
  noisyGroups: number;
  stuckGroupId: string | null;
  unattendedSeconds: number | null;
  leftToMove: number | null;
  pausedAt: Date | null;
  pausedBy: string | null;
  maxInFlight: number | null;
  maxPerSecond: number | null;
  limitedBy: 'max_in_flight' | 'max_per_second' | null;
}

interface Row extends Omit<QueueStats, 'database' | 'accountId' | 'policy' | 'deadLetterQueue'> {
  queuePolicy: string | null;
  deadLetterName: string | null;
  deadLetterPolicy: string | null;
  deadLetterTags: Record<string, string> | null;
}

/** All who ask within this time share one query. */
const sharedForMs = 1_500;

/** Samples are taken once a minute. */
const lastHourForMs = 60_000;
const lastHourSteps = 30;
const lastHourStepSeconds = 120;

/** How many figures a history has, at most. */
const maxPoints = 500;

/** The figures of the queues in a database. */
export class QueueStatsReader {
  readonly #statements: StatementRunner;
  readonly #database: string | null;
  readonly #lists = new LRUCache<string, QueueStats[], ListQuery>({
    max: 100,
    // Expired lists stay until they are evicted, so only ten large ones are kept.
    maxSize: 100_000,
    sizeCalculation: (queues) => Math.min(queues.length + 1, 10_000),
    ttl: sharedForMs,
    fetchMethod: (_key, _stale, { context }) => this.#read(context),
  });
  readonly #lastHours = new LRUCache<string, number[]>({ max: 10_000, ttl: lastHourForMs });

  constructor(statements: StatementRunner, database: string | null) {
    this.#statements = statements;
    this.#database = database;
  }

  /** Returns all queues whose names contain a text, since only the caller can authorize them before it takes a page. */
  async list(accountId: string, search: string): Promise<QueueStats[]> {
    return await this.#fetch({ accountId, search: search.toLowerCase(), name: null });
  }

  /** @throws {SqsError} QueueDoesNotExist */
  async find({ accountId, name }: QueueAddress): Promise<QueueStats> {
    const [queue] = await this.#fetch({ accountId, search: '', name });
    if (queue === undefined) {
      throw queueDoesNotExist();
    }
    return queue;
  }

  /**
   * Returns the figures of a queue over the last hours, up to now.
   *
   * @throws {SqsError} QueueDoesNotExist
   */
  async history(address: QueueAddress, hours: number): Promise<History['points']> {
    const { visible, inFlight, delayed, oldestVisibleSeconds, inPerMinute, outPerMinute } =
      await this.find(address);
    const stepSeconds = 60 * Math.ceil((hours * 60) / maxPoints);
    const count = Math.ceil((hours * 3_600) / stepSeconds);
    const rows = await this.#statements.run<{
      last_step: string;
      now: Date;
      step: string | null;
      queue_id: string;
      visible: string;
      in_flight: string;
      delayed: string;
      added: string;
      removed: string;
      /** Null when no commit horizon was known yet. */
      visible_from: Date | null;
    }>(
      `select clock.last_step, clock.now, sampled.*
      from (
        select
          statement_timestamp() as now,
          floor(date_part('epoch', statement_timestamp()) / $3::integer)::bigint as last_step
      ) as clock
      left join lateral trunkline._sampled_figures($1, $2, clock.last_step - $4::integer, $3::integer) as sampled on true`,
      [address.accountId, address.name, stepSeconds, count],
    );
    const [first] = rows;
    if (first === undefined) {
      return [];
    }
    const lastStep = Number(first.last_step);
    const samples = new Map(
      rows.flatMap((row) => (row.step === null ? [] : [[Number(row.step), row] as const])),
    );
    // The step of the present is not over yet. The last point has the present figures in its place.
    const steps = fillSteps(samples, { first: lastStep - count, count });
    const points = steps.flatMap((row, index) => {
      const before = index === 0 ? samples.get(lastStep - count - 1) : steps[index - 1];
      const perMinute = (figure: 'added' | 'removed') =>
        row !== undefined && before?.queue_id === row.queue_id
          ? (Number(row[figure]) - Number(before[figure])) / (stepSeconds / 60)
          : null;
      const at = new Date((lastStep - count + index + 1) * stepSeconds * 1_000);
      return row === undefined
        ? []
        : [
            {
              at: at.toISOString(),
              visible: Number(row.visible),
              inFlight: Number(row.in_flight),
              delayed: Number(row.delayed),
              oldestVisibleSeconds:
                row.visible === '0' || row.visible_from === null
                  ? null
                  : Math.max(0, (at.getTime() - row.visible_from.getTime()) / 1_000),
              inPerMinute: perMinute('added'),
              outPerMinute: perMinute('removed'),
            },
          ];
    });
    const at = first.now.toISOString();
    return [
      ...points,
      { at, visible, inFlight, delayed, oldestVisibleSeconds, inPerMinute, outPerMinute },
    ];
  }

  /** Returns the visible messages of the last hour for queues of one account. */
  async lastHours(queues: readonly QueueStats[]): Promise<[QueueStats, number[]][]> {
    const accountId = queues[0]?.accountId ?? '';
    const keyOf = (name: string): string => `${accountId}/${name}`;
    const known = new Map(queues.map(({ name }) => [name, this.#lastHours.get(keyOf(name))]));
    const unknown = [...known.keys()].filter((name) => known.get(name) === undefined);
    if (unknown.length > 0) {
      for (const [name, visible] of await this.#readLastHours(accountId, unknown)) {
        this.#lastHours.set(keyOf(name), visible);
        known.set(name, visible);
      }
    }
    return queues.map((queue) => [
      queue,
      [...(known.get(queue.name) ?? []).slice(1), queue.visible],
    ]);
  }

  async #fetch(query: ListQuery): Promise<QueueStats[]> {
    const key = JSON.stringify(query);
    return (await this.#lists.fetch(key, { context: query })) ?? [];
  }

  async #read({ accountId, search, name }: ListQuery): Promise<QueueStats[]> {
    const rows = await this.#statements.run<Row>(
      `select
        queue_name as name,
        policy as "queuePolicy",
        own.tags,
        own.paused_at as "pausedAt",
        own.paused_by as "pausedBy",
        own.max_in_flight as "maxInFlight",
        own.max_per_second as "maxPerSecond",
        case
          when visible > 0 and own.paused_at is null and num_nonnulls(own.max_in_flight, own.max_per_second) > 0
            then trunkline._report_reached_limit(own.id, statement_timestamp())
        end as "limitedBy",
        is_fifo as "isFifo",
        visible::double precision,
        in_flight::double precision as "inFlight",
        case when in_flight > 0 then least(trunkline._sampled_retrying($1, queue_name), in_flight) else 0 end::double precision
          as retrying,
        delayed::double precision,
        oldest_visible_seconds as "oldestVisibleSeconds",
        in_per_minute as "inPerMinute",
        out_per_minute as "outPerMinute",
        dead_letter_queue_name as "deadLetterName",
        dead_letter_policy as "deadLetterPolicy",
        (select tags from trunkline.queues where account_id = $1 and name = dead_letter_queue_name) as "deadLetterTags",
        noisy_groups::double precision as "noisyGroups",
        case
          when is_fifo and visible + in_flight > 0 then trunkline._report_stuck_group(own.id, statement_timestamp())
        end as "stuckGroupId",
        case
          when visible > 0 then date_part('epoch', trunkline._report_unattended_for(own.id, statement_timestamp()))
        end as "unattendedSeconds",
        left_to_move::double precision as "leftToMove"
      from trunkline._list_queue_figures($1, $2, $3, null)
      cross join lateral (
        select id, tags, paused_at, paused_by, max_in_flight, max_per_second
        from trunkline.queues where account_id = $1 and name = queue_name limit 1
      ) as own`,
      [accountId, search, name],
    );
    return rows.map((row) =>
      Object.assign(row, {
        database: this.#database,
        accountId,
        policy: row.queuePolicy ?? undefined,
        deadLetterQueue:
          row.deadLetterName === null
            ? undefined
            : {
                accountId,
                name: row.deadLetterName,
                policy: row.deadLetterPolicy ?? undefined,
                tags: row.deadLetterTags ?? undefined,
              },
      }),
    );
  }

  async #readLastHours(accountId: string, names: string[]): Promise<Map<string, number[]>> {
    const rows = await this.#statements.run<{
      first_step: string;
      queue_name: string | null;
      visible: Record<string, number>;
    }>(
      `select clock.first_step, sampled.*
      from (
        select floor(date_part('epoch', statement_timestamp()) / $3::integer)::bigint - $4::integer as first_step
      ) as clock
      left join lateral trunkline._sampled_visible($1, $2, clock.first_step, $3::integer) as sampled on true`,
      [accountId, names, lastHourStepSeconds, lastHourSteps],
    );
    const none = Array.from({ length: lastHourSteps }, () => 0);
    const found = new Map(names.map((name) => [name, none]));
    for (const { first_step, queue_name, visible } of rows) {
      if (queue_name !== null) {
        const samples = new Map(
          Object.entries(visible).map(([step, count]) => [Number(step), count]),
        );
        const steps = fillSteps(samples, { first: Number(first_step), count: lastHourSteps });
        found.set(
          queue_name,
          steps.map((count) => count ?? 0),
        );
      }
    }
    return found;
  }
}

interface ListQuery {
  accountId: string;
  search: string;
  /** Null: all. */
  name: string | null;
}

/**
 * Returns what holds in each of a number of steps: what was sampled in it or, without a sample, what held in the step
 * before. Undefined until the first sample.
 */
function fillSteps<Sample>(
  samples: ReadonlyMap<number, Sample>,
  { first, count }: { first: number; count: number },
): (Sample | undefined)[] {
  let latest = samples.get(first - 1);
  return Array.from({ length: count }, (_, index) => {
    latest = samples.get(first + index) ?? latest;
    return latest;
  });
}
