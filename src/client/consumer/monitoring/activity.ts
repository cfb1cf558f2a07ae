/** What a consumer is doing at one moment. */
export interface Activity {
  queueName: string;
  concurrency: number;
  isStopping: boolean;
  isWaitingAfterCrash: boolean;
  /** The times are those of `performance.now()`. */
  running: { messageId: string; startedAtMs: number }[];
}

/** Samples the consumers of a Worker, so that they do no work for it as they handle messages. */
export interface Roster {
  /** Returns the function with which the consumer leaves. It never rejects, and waits only briefly. */
  join(sample: () => Activity): () => Promise<void>;
}
