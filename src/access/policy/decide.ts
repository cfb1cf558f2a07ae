import { SqsError } from '../../sqs/errors.ts';
import { isOfOwner, serviceOf } from './actions.ts';
import { Budget } from './budget.ts';
import {
  type AccessQuestion,
  isOfSameAccount,
  type Policy,
  type PolicyKind,
  type Statement,
} from './model.ts';

export interface Decision {
  isAllowed: boolean;
  /** The policy that decided, or the one that would have had to allow the request. */
  policy: PolicyKind;
  /** Undefined when the request is denied because nothing allows it. */
  statement: Statement | undefined;
}

/** Decides as AWS does: a denial wins, then a permission, and what nothing allows is denied. */
export function decide(question: AccessQuestion): Decision {
  const identity = findStatement(question.identityPolicy, question);
  const resource = findStatement(question.resourcePolicy, question);
  if (identity?.isDenial) {
    return { isAllowed: false, policy: 'identity', statement: identity };
  } else if (resource?.isDenial) {
    return { isAllowed: false, policy: 'resource', statement: resource };
  }
  if (isOfSameAccount(question)) {
    return identity === undefined && resource !== undefined
      ? { isAllowed: true, policy: 'resource', statement: resource }
      : { isAllowed: identity !== undefined, policy: 'identity', statement: identity };
  }
  if (resource === undefined || isOfOwner(question.action)) {
    return { isAllowed: false, policy: 'resource', statement: undefined };
  }
  // Another account needs the permission of both sides. Without a signature there is only one.
  return question.caller !== undefined && identity === undefined
    ? { isAllowed: false, policy: 'identity', statement: undefined }
    : { isAllowed: true, policy: 'resource', statement: resource };
}

/** Returns the statement by which a policy decides: the first denial that matches, or else the first permission. */
function findStatement(
  policy: Policy | undefined,
  question: AccessQuestion,
): Statement | undefined {
  const budget = new Budget();
  let permission: Statement | undefined;
  for (const statement of policy?.statements ?? []) {
    const isMatch =
      statement.actions.has(question.action) &&
      statement.tests.every((passes) => !budget.isExhausted && passes(question, budget));
    if (budget.isExhausted) {
      return {
        ...statement,
        isDenial: true,
        problem: 'is too costly to evaluate for this request',
      };
    } else if (isMatch && statement.isDenial) {
      return statement;
    } else if (isMatch) {
      permission ??= statement;
    }
  }
  return permission;
}

/** Returns the error of a request that was denied, in AWS's words. */
export function accessDenied(
  { caller, action, resourceArn }: AccessQuestion,
  { policy, statement }: Decision,
): SqsError {
  const permission =
    serviceOf(action) === 'sqs' ? `sqs:${action.toLowerCase()}` : action.replace('sns', 'SNS');
  const reason = statement
    ? `with an explicit deny in ${policy === 'identity' ? 'an' : 'a'} ${policy}-based policy`
    : `because no ${policy}-based policy allows the ${permission} action`;
  const problem = statement?.problem ? `, because that policy ${statement.problem}` : '';
  return new SqsError(
    'AccessDenied',
    `User: ${caller?.arn ?? 'anonymous'} is not authorized to perform: ${permission} on resource: ${resourceArn} ${reason}${problem}`,
  );
}
