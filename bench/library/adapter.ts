/** A queue library, as the benchmark drives it. */
export interface Adapter {
  /** Sends so many messages, in calls of a thousand. */
  enqueue(count: number): Promise<void>;
  /** Has a handler that does nothing handle so many messages, until the database has all acknowledged. */
  consume(count: number): Promise<void>;
  /** Ends what consumes and removes what is acknowledged, after the time is taken. */
  stopConsuming(): Promise<void>;
}

/** Every library starts from the same object, and serializes it itself. */
export type NextJob = () => { event: object; headers: Record<string, string> };

export interface AdapterModule {
  open(connectionString: string, nextJob: NextJob): Promise<Adapter>;
}

export const enqueueBatch = 1_000;
