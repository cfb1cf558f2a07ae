import * as fc from 'fast-check';
import { expect } from 'vitest';
import { type Decision, decide } from '../../src/access/policy/decide.ts';
import { compilePolicy } from '../../src/access/policy/policy.ts';
import { useDatabase } from '../support/database.ts';
import { acceptedPolicies, refusedPolicies } from '../support/policies.ts';
import { requireDefined } from '../support/values.ts';
import { fuzz } from './fuzz.ts';

const { pool } = useDatabase();

type Json = null | boolean | number | string | Json[] | { [name: string]: Json };

function parse(document: string): Json[] {
  try {
    return [JSON.parse(document)];
  } catch {
    return [];
  }
}

const examples = [...acceptedPolicies, ...refusedPolicies].flatMap(({ document }) =>
  parse(document),
);

function partsOf(value: Json): Json[] {
  const parts = typeof value === 'object' && value !== null ? Object.values(value) : [];
  return [value, ...parts.flatMap(partsOf)];
}

/** Parts of real policies, and texts that have broken patterns before. */
const part: fc.Arbitrary<Json> = fc.oneof(
  fc.constantFrom(...examples.flatMap(partsOf)),
  fc.string({ unit: fc.constantFrom(...'*?:/$.arn\\sq"') }),
  fc.constantFrom('\u0000', '*'.repeat(500), '$' + '{aws:username}', '__proto__'),
);

/** Replaces each part of a value with a chance of one in `odds`. */
function mutate(value: Json, next: () => { isKept: boolean; replacement: Json }): Json {
  const { isKept, replacement } = next();
  if (!isKept) {
    return replacement;
  }
  if (Array.isArray(value)) {
    return value.map((item) => mutate(item, next));
  }
  return typeof value === 'object' && value !== null
    ? Object.fromEntries(Object.entries(value).map(([name, item]) => [name, mutate(item, next)]))
    : value;
}

const policy = fc
  .tuple(
    fc.constantFrom(...examples),
    fc.iterator(
      fc.record({
        isKept: fc.integer({ min: 0, max: 15 }).map((number) => number > 0),
        replacement: part,
      }),
      { minLength: Number.POSITIVE_INFINITY },
    ),
  )
  .map(([example, choices]) =>
    JSON.stringify(mutate(example, () => requireDefined(choices.next().value))),
  );

fuzz('decides by every policy that the database accepts, and by no other', () =>
  fc.property(policy, fc.constantFrom('identity', 'resource'), async (document, kind) => {
    // pool.query would reconnect after every error.
    const client = await pool.connect();
    const isAccepted = await client
      .query('select trunkline._check_policy($1, $2)', [document, kind === 'identity'])
      .then(
        () => true,
        ({ code }: { code: string }) => {
          expect(['TQ011', 'TQ012']).toContain(code);
          return false;
        },
      )
      .finally(() => client.release());
    const compiled = compilePolicy(document, kind);
    expect({ document, isAccepted }).toEqual({
      document,
      isAccepted: compiled.problem === undefined,
    });
    const decision: Decision = decide({
      caller: {
        accountId: '000000000000',
        arn: 'arn:aws:iam::000000000000:user/ann',
        userName: 'ann',
      },
      action: 'SendMessage',
      resourceArn: 'arn:aws:sqs:us-east-1:000000000000:orders',
      identityPolicy: kind === 'identity' ? compiled : undefined,
      resourcePolicy: kind === 'resource' ? compiled : undefined,
      context: { sourceIp: '127.0.0.1', isSecure: false, userAgent: undefined, now: new Date() },
    });
    expect(decision.isAllowed && !isAccepted).toBe(false);
  }),
);
