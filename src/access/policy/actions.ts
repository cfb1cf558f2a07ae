import { PolicyError } from './document.ts';
import { compilePattern } from './pattern.ts';

/** Actions that only the account of the queue can do, whatever policies say. */
const ofOwner: ReadonlySet<string> = new Set([
  'AddPermission',
  'CancelMessageMoveTask',
  'CreateQueue',
  'DeleteQueue',
  'ListMessageMoveTasks',
  'ListQueues',
  'ListQueueTags',
  'RemovePermission',
  'SetQueueAttributes',
  'StartMessageMoveTask',
  'TagQueue',
  'UntagQueue',
]);

/** As on AWS, batches are no actions of their own: they need the action of a single message. */
const actions = [
  ...ofOwner,
  'ChangeMessageVisibility',
  'DeleteMessage',
  'GetQueueAttributes',
  'GetQueueUrl',
  'ListDeadLetterSourceQueues',
  'PurgeQueue',
  'ReceiveMessage',
  'SendMessage',
];

export function isOfOwner(action: string): boolean {
  return ofOwner.has(action);
}

/** Returns the actions that match one of the patterns, or with `isNegated` all others. */
export function matchingActions(patterns: readonly string[], isNegated: boolean): Set<string> {
  const matched = new Set(patterns.flatMap(findActions));
  return isNegated ? new Set(actions.filter((action) => !matched.has(action))) : matched;
}

/** @throws {PolicyError} unless the pattern matches an SQS action */
export function requireSqsAction(pattern: string): void {
  if (findActions(pattern).length === 0) {
    throw new PolicyError(`SQS has no action ${pattern}.`);
  }
}

function findActions(pattern: string): string[] {
  const matches = compilePattern(pattern.replace(/^sqs:/i, '').toLowerCase());
  return actions.filter((action) => matches(action.toLowerCase()));
}
