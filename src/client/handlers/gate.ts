import { perProcess } from '../../core/library-copies.ts';
import { Semaphore } from '../../core/semaphore.ts';
import type { Message } from '../requests/message.ts';

/**
 * What the library's handler wrappers get from a consumer, as a hidden member of the context. A wrapper that waits for
 * anything before it calls the application's handler has to pass the gate again.
 */
export interface Gate {
  readonly signal: AbortSignal;
  /** Whether the call has ended in the ordinary way, so that the consumer has no say in what its handler goes on to do. */
  readonly isOver: boolean;
  /** Whether a message has failed in a transaction, so that the consumer will repeat the call with the other messages. */
  readonly mustRollBack: boolean;
  /** Throws unless the consumer still holds every message of the call. */
  pass(): void;
  /** Runs an invocation once the call has the process's Lambda turn. The wait is not running time. */
  inTurn(invoke: () => Promise<void>): Promise<void>;
  /** Emits an error that does not change the outcome of the call. */
  report(error: unknown): void;
}

export const gateKey: unique symbol = Symbol.for('trunkline.gate');

/** Returns undefined if no consumer is waiting for the handler, as in an application's unit test. */
export function gateOf(context: unknown, messages: readonly Message[] = []): Gate | undefined {
  // A wrapper that builds a context of its own usually passes on the signal or the messages.
  const gate: Gate | undefined =
    Object(context)[gateKey] ??
    Object(Object(context).signal)[gateKey] ??
    [...openBatches].find(([, handles]) =>
      messages.some(({ receiptHandle }) => handles.has(receiptHandle)),
    )?.[0];
  return gate?.isOver ? undefined : gate;
}

/** The batch calls that have not ended, each with the receipt handles of its messages. */
export const openBatches: Map<Gate, ReadonlyMap<unknown, unknown>> = perProcess(
  'openBatches',
  () => new Map(),
);

const needingTurn = perProcess('needingTurn', () => new WeakSet<object>());

/**
 * Makes a handler's consumer take the Lambda turn before it receives or starts a batch. The mark is not a property,
 * because a wrapper that copied it and hid the gate would wait for the turn that its own consumer holds.
 */
export function markNeedsTurn(handler: object): void {
  needingTurn.add(handler);
}

export function needsTurn(handler: unknown): boolean {
  return needingTurn.has(Object(handler));
}

/** As in Lambda, a process runs one invocation at a time, because handlers and their libraries keep state in modules. */
export function lambdaTurn(): Semaphore {
  return perProcess('lambdaTurn', () => new Semaphore(1));
}

/**
 * Keeps invocations from overlapping, also those without a gate. These cannot wait for the turn instead, because a
 * wrapper may have hidden the gate of a call that holds it.
 */
export function invocationLock(): Semaphore {
  return perProcess('lambdaInvocation', () => new Semaphore(1));
}
