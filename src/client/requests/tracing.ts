import type { Message } from './message.ts';
import type { MessageToSend, SentMessage } from './requests.ts';

/** Traces what the library does: `openTelemetry` of `trunkline/opentelemetry`. */
export interface Tracing {
  /** Runs a send. Gives it the messages as they are to be sent, with their trace context. */
  send(
    queueName: string,
    messages: readonly MessageToSend[],
    work: (messages: readonly MessageToSend[]) => Promise<SentMessage[]>,
  ): Promise<SentMessage[]>;
  receive(queueName: string, work: () => Promise<Message[]>): Promise<Message[]>;
  /** Runs the handling of a message, in the trace of its sender. */
  handle(queueName: string, message: Message, work: () => Promise<void>): Promise<void>;
  /** Runs a call of a batch handler, in a trace of its own with links to the senders. */
  handleBatch?(
    queueName: string,
    messages: readonly Message[],
    work: () => Promise<void>,
  ): Promise<void>;
}
