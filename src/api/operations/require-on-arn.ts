import { permissionsFor } from '../../access/policy/actions.ts';
import type { LocatedQueue } from '../../engine/queue-database.ts';
import { addressFromArn, isPossible } from '../../sqs/queue-address.ts';
import type { RequestContext } from './operation.ts';

/**
 * Requires an action's permissions on the queue that an ARN names, and returns it. Returns undefined where there is none: the
 * database refuses the request then, with the right error.
 *
 * @throws {SqsError} AccessDenied
 */
export async function requireOnArn(
  context: RequestContext,
  arn: string | undefined,
  action: string,
): Promise<LocatedQueue | undefined> {
  const address = addressFromArn(arn ?? '');
  // Not from the cache: statements that take an ARN would not notice that the queue has left their database.
  const queue =
    address && isPossible(address) ? await context.databases.findQueue(address) : undefined;
  if (queue !== undefined) {
    for (const permission of permissionsFor(action)) {
      context.access.require(permission, queue);
    }
  }
  return queue;
}
