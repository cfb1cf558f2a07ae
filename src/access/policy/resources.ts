import { listOf, type StatementDocument } from './document.ts';
import type { PolicyKind, Test } from './model.ts';
import { compilePatterns } from './pattern.ts';
import { compileValues } from './variables.ts';

/** The partition and region of an ARN that is complete, or has a single `*` for the account and name. */
const location = /^arn:(?:aws[a-z-]*|\*):(sqs|sns):[a-z0-9*?-]+:(?=[^:]*:|\*$)/;

/** Returns the patterns of Resource or NotResource. A queue's statement with neither applies to that queue. */
export function resourcePatterns(
  { Effect, Resource, NotResource }: StatementDocument,
  kind: PolicyKind,
  isRegionExplicit: boolean,
): readonly string[] {
  const written = listOf(Resource ?? NotResource ?? '*');
  const restrictsAccess = (Effect === 'Deny') === (NotResource === undefined);
  const patterns =
    kind === 'identity' && restrictsAccess ? written.flatMap(withCompletion) : written;
  // A key's policy may cover real queues in other regions, so there such an ARN can only take access away.
  return !isRegionExplicit && (kind === 'resource' || restrictsAccess)
    ? patterns.map(inAnyRegion)
    : patterns;
}

/** IAM completes a short ARN with wildcards. The short form stays, because its own wildcards can span several parts. */
function withCompletion(pattern: string): string[] {
  const missingParts = 6 - pattern.replace(/\$\{[^}]*\}/g, '').split(':').length;
  return missingParts > 0 ? [pattern, pattern + ':*'.repeat(missingParts)] : [pattern];
}

export function inAnyRegion(pattern: string): string {
  return pattern.replace(location, 'arn:aws:$1:*:');
}

export function testResource(
  statement: StatementDocument,
  kind: PolicyKind,
  allowsVariables: boolean,
): Test {
  const compile = (isRegionExplicit: boolean) =>
    compileValues(
      resourcePatterns(statement, kind, isRegionExplicit),
      compilePatterns,
      allowsVariables,
    );
  const [strict, lenient] = [compile(true), compile(false)];
  const isNegated = statement.NotResource !== undefined;
  return (question, budget) => {
    const matches = question.isRegionExplicit ? strict : lenient;
    return matches(question.resourceArn, question, budget) !== isNegated;
  };
}
