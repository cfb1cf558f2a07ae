import { randomUUID } from 'node:crypto';
import type { Client } from 'pg';
import { PostgresClient } from '../../postgres/connections/postgres-client.ts';
import type { QueueId } from '../../postgres/stores/queue-store.ts';

/**
 * Notifies other servers of queues that got messages, so that their waiting polls need no due check to find them.
 *
 * A NOTIFY takes a lock of the whole database when it commits, so none is part of a send. Each server sends at most one
 * in an interval, for all its queues together, on a connection of its own, and only while polls wait at some other
 * server: servers with waiting polls advertise that, and repeat it.
 *
 * A notification that is lost does no harm, because waiting polls are also woken by due checks.
 */
export interface WakeChannelOptions {
  /** A direct connection to PostgreSQL: LISTEN does not work through PgBouncer in transaction mode. */
  connectionString: string;
  onWake(queueIds: readonly QueueId[]): void;
  /** The channel has ceased to work. It connects again by itself. */
  onDown(error: unknown): void;
  /** The channel works again. */
  onUp(): void;
  /** Time between two advertisements. While no polls wait, an empty statement takes the place of each. */
  advertiseIntervalMs?: number;
}

const channel = 'trunkline_wake';
const sendIntervalMs = 15;
const defaultAdvertiseIntervalMs = 5_000;
/** Some advertisements may come late or get lost. */
const advertisementHoldsMs = 3 * defaultAdvertiseIntervalMs;
/** The first delay. Each connection that fails doubles it. */
const reconnectDelayMs = 1_000;
const maxReconnectDelayMs = 32_000;
/**
 * How long to wait for an answer. After that the connection counts as dead: the database may have gone without closing
 * it.
 */
const responseTimeoutMs = 5_000;

/** What servers send each other. */
type Notification =
  | { server: string; isWaiting: boolean }
  | { server: string; queueIds: QueueId[] };

export class WakeChannel {
  readonly #options: WakeChannelOptions;
  readonly #server = randomUUID();
  readonly #pending = new Set<QueueId>();
  /** When each other server last advertised that polls wait there. */
  readonly #waitingServers = new Map<string, number>();
  #isWaiting = false;
  #advertisedAtMs = Number.NEGATIVE_INFINITY;
  #client: Client | undefined;
  #sendTimer: NodeJS.Timeout | undefined;
  #advertiseTimer: NodeJS.Timeout | undefined;
  #reconnectTimer: NodeJS.Timeout | undefined;
  #sent: Promise<unknown> = Promise.resolve();
  #isClosed = false;
  #isDown = false;
  #reconnectDelayMs = reconnectDelayMs;

  constructor(options: WakeChannelOptions) {
    this.#options = options;
  }

  /** Connects, and connects again whenever the connection breaks. Resolves when the first try succeeded or failed. */
  async open(): Promise<void> {
    const client = new PostgresClient({
      connectionString: this.#options.connectionString,
      application_name: 'trunkline wake channel',
      keepAlive: true,
      connectionTimeoutMillis: responseTimeoutMs,
      query_timeout: responseTimeoutMs,
    });
    client.on('error', () => {});
    client.on('notification', ({ payload }) => {
      try {
        this.#receive(payload ?? '');
      } catch {
        // Whoever may connect may notify. A payload that cannot be read was not sent by a server.
      }
    });
    // Listens before anything can fail, since a connection that was never made ends too.
    client.once('end', () => {
      this.#client = undefined;
      clearInterval(this.#advertiseTimer);
      this.#reconnectLater();
    });
    try {
      await client.connect();
      await client.query(`listen ${channel}`);
    } catch (error) {
      this.#setState(error);
      await client.end().catch(() => {});
      return;
    }
    if (this.#isClosed) {
      await client.end();
      return;
    }
    this.#client = client;
    this.#reconnectDelayMs = reconnectDelayMs;
    this.#setState();
    this.#advertise();
    this.#advertiseTimer = setInterval(() => this.#advertise(), this.#advertiseIntervalMs);
  }

  /** Called when a queue got messages through this server. */
  notify(queueId: QueueId): void {
    if (!this.#isWaitedForElsewhere()) {
      return;
    }
    this.#pending.add(queueId);
    this.#sendTimer ??= setTimeout(() => {
      this.#sendTimer = undefined;
      const queueIds = [...this.#pending];
      this.#pending.clear();
      this.#send({ server: this.#server, queueIds });
    }, sendIntervalMs);
  }

  /** Called when the first poll begins to wait at this server, and when the last one ends. */
  setWaiting(isWaiting: boolean): void {
    this.#isWaiting = isWaiting;
    // A client that gets one message after the other would otherwise cost a notification for each.
    if (isWaiting && performance.now() - this.#advertisedAtMs >= this.#advertiseIntervalMs) {
      this.#advertise();
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    clearInterval(this.#advertiseTimer);
    clearTimeout(this.#sendTimer);
    clearTimeout(this.#reconnectTimer);
    await this.#sent;
    await this.#client?.end();
  }

  get #advertiseIntervalMs(): number {
    return this.#options.advertiseIntervalMs ?? defaultAdvertiseIntervalMs;
  }

  #isWaitedForElsewhere(): boolean {
    const oldest = performance.now() - advertisementHoldsMs;
    for (const [server, advertisedAtMs] of this.#waitingServers) {
      if (advertisedAtMs < oldest) {
        this.#waitingServers.delete(server);
      }
    }
    return this.#waitingServers.size > 0;
  }

  /**
   * Advertises that polls wait here, or sends an empty statement, so that a dead connection is noticed in either case.
   */
  #advertise(): void {
    if (this.#isWaiting) {
      this.#advertisedAtMs = performance.now();
      this.#send({ server: this.#server, isWaiting: true });
    } else {
      this.#run('select', []);
    }
  }

  #send(notification: Notification): void {
    this.#run('select pg_notify($1, $2)', [channel, JSON.stringify(notification)]);
  }

  /** Runs statements one after the other, as a connection does. */
  #run(statement: string, values: string[]): void {
    this.#sent = this.#sent.then(async () => {
      const client = this.#client;
      try {
        await client?.query(statement, values);
      } catch (error) {
        this.#setState(error);
        // This closes the connection at once, even when it waits for an answer. Another one is opened then.
        await client?.end();
      }
    });
  }

  /** Calls back only when the state changes, since connections fail again and again while a setting is wrong. */
  #setState(error?: unknown): void {
    const isDown = error !== undefined;
    if (isDown && !this.#isDown) {
      this.#options.onDown(error);
    } else if (!isDown && this.#isDown) {
      this.#options.onUp();
    }
    this.#isDown = isDown;
  }

  #receive(payload: string): void {
    const notification: Notification = JSON.parse(payload);
    if (notification.server === this.#server) {
      return;
    }
    if ('queueIds' in notification) {
      this.#options.onWake(notification.queueIds);
    } else {
      this.#waitingServers.set(notification.server, performance.now());
    }
  }

  #reconnectLater(): void {
    if (!this.#isClosed) {
      this.#reconnectTimer = setTimeout(() => void this.open(), this.#reconnectDelayMs).unref();
      this.#reconnectDelayMs = Math.min(2 * this.#reconnectDelayMs, maxReconnectDelayMs);
    }
  }
}
