import { type QueueAddress, queueArn } from '../../sqs/queue-address.ts';
import { serviceOf } from './actions.ts';
import { listOf } from './document.ts';
import type { Policy, Statement } from './model.ts';
import { compilePattern, compilePatterns } from './pattern.ts';
import { canBeCaller, namesOf } from './principals.ts';
import { inAnyRegion, resourcePatterns } from './resources.ts';
import { widenVariables } from './variables.ts';

export interface PolicyScope {
  /** The queue that has the policy. Undefined for the policy of an access key. */
  queue?: QueueAddress | undefined;
  region: string;
  isRegionExplicit: boolean;
}

export interface PolicyWarning {
  text: string;
  /** Whether the policy lets in more requests than it appears to. */
  isPermissive: boolean;
}

/**
 * Finds valid statements that do not do what they appear to.
 *
 * @param owner such as `the queue orders`
 */
export function findWarnings(policy: Policy, owner: string, scope: PolicyScope): PolicyWarning[] {
  return policy.statements.flatMap((statement) => {
    const { label, isDenial, conditions, document } = statement;
    const subject = `Statement ${label} (${document.Effect}) of ${owner}`;
    const reason = whyNeverMatches(statement, scope);
    if (reason !== undefined) {
      return { text: `${subject} can never match: ${reason}.`, isPermissive: isDenial };
    }
    const isUnconditional =
      conditions.length > 0 && conditions.every(({ constantResult }) => constantResult);
    const isPublic = document.Principal !== undefined && namesOf(document.Principal).has('*');
    const sparesTopics =
      appliesToDeliveries(statement) && conditions.some(({ key }) => deliveryKeys.test(key));
    if (isUnconditional && (isDenial ? !sparesTopics : isPublic)) {
      const effect = isDenial ? 'always applies' : 'allows everyone, even without a signature';
      const keys = conditions.map(({ key }) => key).join(' or ');
      const text = `${subject} ${effect}: no request has ${keys}, which makes its condition true.`;
      return { text, isPermissive: !isDenial };
    }
    return [];
  });
}

function whyNeverMatches(statement: Statement, scope: PolicyScope): string | undefined {
  const { actions, conditions, document } = statement;
  const services = [...new Set([...actions].map(serviceOf))];
  if (scope.queue ? !services.includes('sqs') : services.length === 0) {
    return /batch/i.test(String(document.Action))
      ? 'a batch is authorized by the single-message action, such as sqs:SendMessage'
      : `it covers no SQS action${scope.queue ? '' : ' or SNS action'}`;
  }
  const isForTopics = appliesToDeliveries(statement);
  const unmet = conditions.find(
    ({ key, constantResult }) =>
      constantResult === false && !(isForTopics && deliveryKeys.test(key)),
  );
  if (unmet !== undefined) {
    return `no request has the condition key ${unmet.key}`;
  }
  if (!isForTopics && document.Principal && ![...namesOf(document.Principal)].some(canBeCaller)) {
    return 'its Principal includes no account or user that can have an access key';
  }
  if (document.NotPrincipal && namesOf(document.NotPrincipal).has('*')) {
    return 'its NotPrincipal excludes everyone';
  }
  return whyNoResource(statement, scope, services);
}

/** The condition keys that only deliveries from topics have. */
const deliveryKeys = /^aws:(SourceArn|SourceAccount|SourceOwner|PrincipalServiceName)$/i;

function appliesToDeliveries({ actions, document: { Principal } }: Statement): boolean {
  return (
    actions.has('SendMessage') &&
    Principal !== undefined &&
    (Principal === '*' ||
      namesOf(Principal).has('*') ||
      listOf(Principal.Service).includes('sns.amazonaws.com'))
  );
}

function whyNoResource(
  { document, allowsVariables }: Statement,
  { queue, region, isRegionExplicit }: PolicyScope,
  services: readonly string[],
): string | undefined {
  const arn = queue && queueArn(queue, region);
  const target =
    arn ?? `any ${services.map((service) => (service === 'sqs' ? 'queue' : 'topic')).join(' or ')}`;
  const written = resourcePatterns(document, queue ? 'resource' : 'identity', isRegionExplicit);
  if (document.NotResource !== undefined) {
    const isExcluded = arn ? compilePatterns(written)(arn) : written.includes('*');
    return isExcluded ? `its NotResource excludes ${target}` : undefined;
  }
  const patterns = allowsVariables ? written.flatMap((one) => widenVariables(one) ?? []) : written;
  const canMatch = (pattern: string): boolean =>
    arn
      ? compilePattern(pattern)(arn)
      : services.some((service) => canMatchIn(`arn:aws:${service}:${region}`, pattern));
  if (patterns.some(canMatch)) {
    return undefined;
  }
  return patterns.map(inAnyRegion).some(canMatch)
    ? `its Resource is not in the server's region, ${region} (TRUNKLINE_REGION)`
    : `its Resource does not match ${target}`;
}

function canMatchIn(location: string, pattern: string): boolean {
  const parts = pattern.split(':');
  if (parts.length < 6) {
    // A wildcard has to span the missing parts, so only what precedes it is certain.
    const [start = ''] = pattern.split(/[*?]/);
    const prefix = `${location}:`;
    return start !== pattern && (prefix.startsWith(start) || start.startsWith(prefix));
  }
  return (
    compilePattern(parts.slice(0, 4).join(':'))(location) &&
    /^[\d*?]+:[\w.*?-]*$/.test(parts.slice(4).join(':'))
  );
}
