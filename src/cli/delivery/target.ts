import type { Message } from '../../client/index.ts';

/** The messages that go to a target in one request. */
export interface Dispatch {
  queue: { name: string; arn: string };
  messages: readonly [Message, ...Message[]];
  /** Aborts at the deadline, with an error that says so. */
  signal: AbortSignal;
  /** Fails one message of a batch. */
  fail(message: Message, error: Error): void;
}

/** Where `push` or `relay` takes messages. */
export interface Target {
  /** It appears in the log, so it must hold no secret. */
  name: string;
  /** The most messages in a dispatch, if the target takes batches. */
  batchSize?: number;
  /** Likely mistakes in the options, which are logged at startup. */
  warnings?: readonly string[];
  /** Settles at the latest when the signal aborts. The class of its error selects one of the `Rules`. */
  deliver(dispatch: Dispatch): Promise<unknown>;
}

/** A failure that may be due to a deploy, or to a message that crashes the application. */
export class GatewayError extends Error {}

/** The target is up, and wants this message later. It may not have said when. */
export class ThrottledError extends Error {
  readonly delaySeconds: number | undefined;

  constructor(reason: string, delaySeconds?: number) {
    super(reason);
    this.delaySeconds = delaySeconds;
  }
}

/** The target takes no messages at present, through no fault of this one. */
export class UnavailableError extends Error {
  readonly delaySeconds: number;

  constructor(reason: string, delaySeconds = 1) {
    super(reason);
    this.delaySeconds = delaySeconds;
  }
}

/** A response can repeat the message, so its excerpt is kept out of the error, where a log would find it. */
const excerpts = new WeakMap<Error, string>();

export function withExcerpt(error: Error, excerpt: string): Error {
  excerpts.set(error, excerpt);
  return error;
}

/** Returns the reason that is stored with a message, where only those who may read the message see it. */
export function reasonToStore(error: Error): string {
  const excerpt = excerpts.get(error);
  return excerpt ? `${error.message.replace(/\.$/, '')}: ${excerpt}` : error.message;
}
