import { perProcess } from '../../core/library-copies.ts';
import { warnOnce } from '../shared/warn-once.ts';

const queueByHandler = perProcess('handlerQueues', () => new WeakMap<object, string>());

export function markQueueOf(handler: object, queueName: string): void {
  queueByHandler.set(handler, queueName);
}

/** Warns if a handler comes from the definition of another queue. That may be meant, as for a dead-letter queue. */
export function checkQueueOf(handler: unknown, queueName: string): void {
  const defined = queueByHandler.get(Object(handler));
  if (defined !== undefined && defined !== queueName) {
    warnOnce(
      `handler of ${defined}`,
      () =>
        `The Consumer of ${queueName} has a handler of the queue ${defined}. If both have the same messages, use the handler of defineQueue('${queueName}', { schema }).`,
    );
  }
}
