import { LRUCache } from 'lru-cache';
import type { Resource } from '../../../access/access.ts';
import type { StatementRunner } from '../../../postgres/statements/statement.ts';
import { queueDoesNotExist } from '../../../sqs/errors.ts';
import type { QueueAddress } from '../../../sqs/queue-address.ts';
import type { Outcomes } from '../../outcomes.ts';
import { type QueueProblem, readProblems } from '../../queue-problems.ts';
import { type Duration, readLastHourDurations } from './durations.ts';
import { fillSteps } from './fill-steps.ts';
import { readOutcomes } from './recent-outcomes.ts';

/** A queue with its figures. */
export interface QueueStats extends Resource {
  /** Null when there is only one. */
  database: string | null;
  isFifo: boolean;
  isHook: boolean;
  visible: number;
  inFlight: number;
  retrying: number;
  delayed: number;
  oldestVisibleSeconds: number | null;
  oldestMessageSeconds: number | null;
  problems: QueueProblem[];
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
  maxInFlightPerGroup: number | null;
  limitedBy: 'max_in_flight' | 'max_per_second' | 'max_in_flight_per_group' | null;
}

interface Row
  extends Omit<QueueStats, 'database' | 'accountId' | 'policy' | 'deadLetterQueue' | 'problems'> {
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

/** Each queue's last hour has up to 60 samples, so a long list reuses their sums for longer. */
const outcomesForMsPerQueue = 60;
/** Keeps each statement far below the statement timeout. */
const outcomesPerStatement = 1_000;

/** Reading an account's problems may take a twentieth of the time, so with many queues they are reused for longer. */
const problemsReuseFactor = 20;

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
  readonly #outcomes = new LRUCache<string, { value: Outcomes }>({ max: 50_000, ttl: sharedForMs });
  readonly #durations = new LRUCache<string, { value: Duration }>({
    max: 50_000,
    ttl: sharedForMs,
  });
  readonly #problems = new LRUCache<string, QueueProblem[]>({
    max: 100,
    ttl: sharedForMs,
    fetchMethod: async (accountId, _stale, { options }) => {
      const startedAtMs = performance.now();
      const problems = await readProblems(this.#statements.typed, { accountId });
      const tookMs = performance.now() - startedAtMs;
      options.ttl = Math.min(Math.ceil(tookMs) * problemsReuseFactor, lastHourForMs);
      return problems;
    },
  });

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

  /** Returns the outcomes of the last hour for queues of one account. */
  lastHourOutcomes(queues: readonly QueueStats[]): Promise<[QueueStats, Outcomes][]> {
    return this.#readSums(this.#outcomes, queues, (accountId, names) =>
      readOutcomes(this.#statements, accountId, names, 60),
    );
  }

  /** Returns the processing times of the last hour for queues of one account. */
  lastHourDurations(queues: readonly QueueStats[]): Promise<[QueueStats, Duration][]> {
    return this.#readSums(this.#durations, queues, (accountId, names) =>
      readLastHourDurations(this.#statements, accountId, names),
    );
  }

  async #readSums<Value>(
    cache: LRUCache<string, { value: Value }>,
    queues: readonly QueueStats[],
    read: (accountId: string, names: string[]) => Promise<Map<string, Value>>,
  ): Promise<[QueueStats, Value][]> {
    const accountId = queues[0]?.accountId ?? '';
    const keyOf = (name: string): string => `${accountId}/${name}`;
    const known = new Map(queues.map(({ name }) => [name, cache.get(keyOf(name))]));
    const unknown = [...known.keys()].filter((name) => known.get(name) === undefined);
    const ttl = Math.min(
      Math.max(queues.length * outcomesForMsPerQueue, sharedForMs),
      lastHourForMs,
    );
    for (let start = 0; start < unknown.length; start += outcomesPerStatement) {
      const names = unknown.slice(start, start + outcomesPerStatement);
      for (const [name, value] of await read(accountId, names)) {
        cache.set(keyOf(name), { value }, { ttl });
        known.set(name, { value });
      }
    }
    return queues.flatMap((queue): [QueueStats, Value][] => {
      const found = known.get(queue.name);
      return found ? [[queue, found.value]] : [];
    });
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
        own.max_in_flight_per_group as "maxInFlightPerGroup",
        case
          when visible > 0 and own.paused_at is null
            and num_nonnulls(own.max_in_flight, own.max_per_second, own.max_in_flight_per_group) > 0
            then trunkline._report_reached_limit(own.id, statement_timestamp())
        end as "limitedBy",
        is_fifo as "isFifo",
        own.is_hook as "isHook",
        visible::double precision,
        in_flight::double precision as "inFlight",
        case when in_flight > 0 then least(trunkline._sampled_retrying($1, queue_name), in_flight) else 0 end::double precision
          as retrying,
        delayed::double precision,
        oldest_visible_seconds as "oldestVisibleSeconds",
        case
          when visible + in_flight > 0
            then date_part('epoch', own.now - (trunkline._find_oldest_due(own.queue, own.now)).due_at)
        end as "oldestMessageSeconds",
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
          when visible > 0 and oldest_visible_seconds >= date_part('epoch', trunkline._max_receive_gap())
            then date_part('epoch', trunkline._report_unattended_for(own.id, statement_timestamp()))
        end as "unattendedSeconds",
        left_to_move::double precision as "leftToMove"
      from trunkline._list_queue_figures($1, $2, $3, null)
      cross join lateral (
        select queue, clock_timestamp() as now, id, tags, paused_at, paused_by, max_in_flight, max_per_second, max_in_flight_per_group,
          trunkline._is_job(queue) and trunkline._is_hook(queue) as is_hook
        from trunkline.queues as queue where account_id = $1 and name = queue_name limit 1
      ) as own`,
      [accountId, search, name],
    );
    const found = await (name === null
      ? this.#problems.fetch(accountId)
      : readProblems(this.#statements.typed, { accountId, name }));
    const problems = Map.groupBy(found ?? [], (problem) => problem.name);
    return rows.map((row) =>
      Object.assign(row, {
        database: this.#database,
        accountId,
        problems: problems.get(row.name) ?? [],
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
