import { EventEmitter } from 'node:events';
import { type ConsumerEvents, tell } from './events.ts';
import { type ConsumerOptions, type ConsumerSettings, toSettings } from './options.ts';
import { Session } from './session.ts';

/**
 * Receives messages from a queue and calls a handler for each, until it is stopped.
 *
 * A message is deleted when its handler resolves, and retried after a backoff when it rejects. On a FIFO queue, the
 * messages of a group are handled one at a time, in order.
 */
export class Consumer<Transaction = never> extends EventEmitter<ConsumerEvents> {
  readonly #openSession: () => Pick<Session<never>, 'stop'>;
  readonly #settings: ConsumerSettings;
  readonly #onSignal = (): void => void this.stop();
  #session: Pick<Session<never>, 'stop'> | undefined;
  #stopped: Promise<void> | undefined;
  /** Whether `start` was called more recently than `stop`. */
  #shouldRun = false;

  /**
   * @throws {RangeError} naming an option that is out of its range
   * @throws {TypeError} without a handler
   */
  constructor(options: ConsumerOptions<Transaction>) {
    super();
    this.#settings = toSettings(options);
    this.#openSession = () => new Session(options, this.#settings, this);
  }

  /** Starts or resumes receiving. During a stop, it takes effect when the stop has completed. */
  start(): void {
    this.#shouldRun = true;
    if (this.#session === undefined) {
      this.#stopped = undefined;
      for (const signal of this.#settings.stopOnSignals) {
        process.on(signal, this.#onSignal);
      }
      this.#session = this.#openSession();
    }
  }

  /** Starts the consumer, and resolves when it has stopped. */
  async run(): Promise<void> {
    this.start();
    while (this.#session !== undefined) {
      await new Promise((resolve) => this.once('stopped', resolve));
    }
  }

  /**
   * Stops receiving and waits for the messages already received to be handled. After `timeoutMs` the handlers' signals
   * abort. One second later, the remaining transactions are rolled back and the remaining messages released.
   */
  stop({ timeoutMs = this.#settings.stopTimeoutMs } = {}): Promise<void> {
    this.#shouldRun = false;
    this.#stopped ??= this.#stop(timeoutMs);
    return this.#stopped;
  }

  async #stop(timeoutMs: number): Promise<void> {
    const session = this.#session;
    const abandoned = (await session?.stop(timeoutMs)) ?? 0;
    if (session !== undefined) {
      this.#session = undefined;
      // Not earlier: npm forwards a signal that the process may also get directly, and the second one would kill it.
      for (const signal of this.#settings.stopOnSignals) {
        process.off(signal, this.#onSignal);
      }
    }
    tell(this, 'stopped', { abandoned });
    if (this.#shouldRun) {
      this.start();
    }
  }
}
