import type { Message } from '../requests/message.ts';

// A job's result travels with its message to the delete, so it is stored exactly if that delete commits.

/** The handler's wrapper and the consumer may come from different bundles. */
const resultKey = Symbol.for('trunkline.result');

/** The result is not enumerable, so that a listener that logs the message does not log it. */
export function attachJobResult(message: Message, json: string | undefined): void {
  Object.defineProperty(message, resultKey, { value: json, configurable: true });
}

export function jobResultOf(message: Message): string | undefined {
  return Reflect.get(message, resultKey);
}
