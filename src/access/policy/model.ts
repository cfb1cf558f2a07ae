import type { Budget } from './budget.ts';
import type { StatementDocument } from './document.ts';

/** Whose access key signed a request. */
export interface Caller {
  accountId: string;
  /** `arn:aws:iam::<account>:user/<name>`, or `arn:aws:iam::<account>:root` */
  arn: string;
  /** Undefined for the root user of an account. */
  userName?: string;
}

export type Tags = Readonly<Record<string, string>>;

/** The tags that a request sets or removes. */
export interface TagChange {
  keys: readonly string[];
  /** Undefined when they are removed. */
  tags?: Tags;
}

/** Whether a request may do what it asks for. */
export interface AccessQuestion {
  /** Undefined for a request without a signature. */
  caller: Caller | undefined;
  /** As in `SendMessage` or `sns:Publish`, also for a batch. */
  action: string;
  /** `arn:aws:<service>:<region>:<account>:<name>`, without the name for actions on no queue. */
  resourceArn: string;
  /** Whether the operator chose the region. Otherwise an ARN of any region can refer to the queue. */
  isRegionExplicit?: boolean;
  resourceTags?: Tags | undefined;
  tagChange?: TagChange | undefined;
  /** What Subscribe asks for, or the account that owns an existing subscription. */
  subscription?: { protocol?: string; endpoint?: string; owner?: string } | undefined;
  /** That of the access key. */
  identityPolicy: Policy | undefined;
  /** That of the queue or topic. */
  resourcePolicy: Policy | undefined;
  context: {
    sourceIp: string;
    isSecure: boolean;
    userAgent: string | undefined;
    now: Date;
  };
}

/** An identity policy belongs to an access key, a resource policy to a queue or topic. */
export type PolicyKind = 'identity' | 'resource';

export interface Policy {
  statements: readonly Statement[];
  /** Why the policy cannot be evaluated. Its only statement denies everything then. */
  problem?: string;
}

export interface Statement {
  /** Its `Sid`, or else its place from 1. */
  label: string;
  isDenial: boolean;
  actions: ReadonlySet<string>;
  /** Of the resource, the principal and the conditions: all have to pass. */
  tests: readonly Test[];
  conditions: readonly Condition[];
  document: StatementDocument;
  allowsVariables: boolean;
  /** Set on a denial that stands in for a policy that cannot be evaluated. */
  problem?: string;
}

export interface Condition {
  key: string;
  test: Test;
  /** The result for every request, if no request has the key. */
  constantResult: boolean | undefined;
}

/** Returns whether a request is what a part of a statement is about. */
export type Test = (question: AccessQuestion, budget: Budget) => boolean;

export function isOfSameAccount({ caller, resourceArn, subscription }: AccessQuestion): boolean {
  return (
    caller !== undefined &&
    (caller.accountId === resourceArn.split(':')[4] || caller.accountId === subscription?.owner)
  );
}
