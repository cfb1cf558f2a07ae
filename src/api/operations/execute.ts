import { toClientError } from '../../postgres/statements/sqlstate.ts';
import { SqsError } from '../../sqs/errors.ts';
import type { DecodedRequest, WireResponse } from '../protocol/codec.ts';
import type { RequestContext } from './operation.ts';
import { operations } from './registry.ts';
import type { Service } from './service.ts';

/**
 * Runs the operation of a request, and returns the answer. Every request of both protocols comes through here.
 *
 * @throws {SqsError} for what the client should know; anything else is a bug
 */
export async function execute(
  context: RequestContext,
  request: DecodedRequest,
  service?: Service,
): Promise<WireResponse> {
  const operation = (service?.operations ?? operations).get(request.action);
  const isOnQueuePath = context.pathQueue !== undefined;
  if (
    operation === undefined ||
    (isOnQueuePath && !request.isAllowedAnywhere && !operation.isAllowedOnQueuePath)
  ) {
    throw new SqsError(
      'InvalidAction',
      `The action ${request.action} is not valid for this endpoint.${service ? ` ${service.scope}` : ''}`,
    );
  }
  context.activeRequests.begin();
  try {
    const input = request.readInput(operation.shapes.input);
    const output = await operation.run(context, input);
    context.noteDone(operation, input, output);
    return request.writeOutput(operation.action, operation.shapes.output, output);
  } catch (error) {
    throw toClientError(error);
  } finally {
    context.activeRequests.end();
  }
}
