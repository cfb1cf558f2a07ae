/** A queue library, as the benchmark drives it. */
export interface Adapter<Setup = unknown> {
  /** Sends one message, in a transaction of its own. Adapters that are measured only as consumers lack it. */
  send?(): Promise<void>;
  /** Sends so many messages, in calls of a thousand. */
  enqueue(count: number, setup: Setup): Promise<void>;
  /**
   * Handles that many messages, until the database has all acknowledgements. With a setup, it returns the seconds since
   * the first handler call, which leave out the startup.
   */
  consume(count: number, setup: Setup): Promise<unknown>;
  /** Ends what consumes and removes what is acknowledged, after the time is taken. */
  stopConsuming(): Promise<void>;
}

/** Every library starts from the same object, and serializes it itself. */
export type NextJob = () => { event: object; headers: Record<string, string> };

export interface AdapterModule {
  open(connectionString: string, nextJob: NextJob): Promise<Adapter>;
}

export const enqueueBatch = 1_000;
