import type { LocatedQueue } from '../../engine/routing/queue-database.ts';
import { SqsError } from '../../sqs/errors.ts';
import { addressFromArn } from '../../sqs/queue-address.ts';
import type { RequestContext } from './operation.ts';

/**
 * Requires permissions on the queue that an ARN names, and returns it. Returns undefined where there is none: the
 * database refuses the request then, with the right error.
 *
 * @throws {SqsError} AccessDenied
 */
export async function requireOnArn(
  context: RequestContext,
  arn: string | undefined,
  ...actions: string[]
): Promise<LocatedQueue | undefined> {
  const address = addressFromArn(arn ?? '');
  if (address === undefined) {
    return undefined;
  }
  try {
    return await context.queues.withQueue(address, async (queue) => {
      for (const action of actions) {
        context.access.require(action, queue);
      }
      return queue;
    });
  } catch (error) {
    if (!(error instanceof SqsError && error.errorName === 'QueueDoesNotExist')) {
      throw error;
    }
    return undefined;
  }
}
