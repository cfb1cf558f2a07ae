import { listOf, type PrincipalsDocument } from './document.ts';
import { isOfSameAccount, type Test } from './model.ts';

/** Tests whether a statement with this `Principal` is about the caller. */
export function testPrincipal(value: PrincipalsDocument, isDenial: boolean): Test {
  const names = namesOf(value);
  if (names.has('*')) {
    return () => true;
  }
  return (question) => {
    const { caller } = question;
    if (caller === undefined) {
      return false;
    }
    // What the queue's own account is allowed, the policies of its access keys have to allow too.
    const countsAccount = isDenial || caller.userName === undefined || !isOfSameAccount(question);
    return names.has(caller.arn) || (countsAccount && names.has(caller.accountId));
  };
}

/** Tests whether this `NotPrincipal` does not spare the caller. As on AWS, a user needs its account listed too. */
export function testNotPrincipal(value: PrincipalsDocument): Test {
  const names = namesOf(value);
  return ({ caller }) =>
    !names.has('*') &&
    (caller === undefined ||
      !names.has(caller.accountId) ||
      (caller.userName !== undefined && !names.has(caller.arn)));
}

/** Accounts by their numbers, users by their ARNs. No request comes from the roles and services of AWS. */
export function namesOf(value: PrincipalsDocument): ReadonlySet<string> {
  const { AWS = [] } = value === '*' ? { AWS: value } : value;
  return new Set(
    listOf(AWS).map((name) =>
      name.replace(/^arn:[a-z-]+/, 'arn:aws').replace(/^arn:aws:iam::([0-9]+):root$/, '$1'),
    ),
  );
}

/** Whether a result of {@link namesOf} can refer to the sender of a request. */
export function canBeCaller(name: string): boolean {
  return /^(\*|\d{12}|arn:aws:iam::\d{12}:user\/[^/]+)$/.test(name);
}
