import type { Client } from 'pg';
import type { Workload } from './workloads.ts';

/** A queue that is used by SQL statements, each a transaction of its own. */
export interface SqlQueue {
  name: string;
  /** Sets up what is not there, and removes all messages. */
  empty(client: Client): Promise<void>;
  /** Answers how many messages were sent. */
  send(client: Client, count: number, workload?: Workload): Promise<number>;
  /** Uses the function for one message, if the queue has one. */
  sendOne?(client: Client, workload: Workload): Promise<unknown>;
  /** Receives up to so many messages, then deletes them; answers how many there were. */
  drain(client: Client, count: number): Promise<number>;
}
