import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { decide } from '../../../src/access/policy/decide.ts';
import { compilePattern } from '../../../src/access/policy/pattern.ts';
import { compilePolicy } from '../../../src/access/policy/policy.ts';

describe('A pattern', () => {
  it.each([
    ['', '', true],
    ['', 'a', false],
    ['*', '', true],
    ['?', '', false],
    ['a*', 'a', true],
    ['*a', 'ba', true],
    ['a*b*c', 'a-b-b-c', true],
    ['a*b*c', 'a-c-b', false],
    ['*ab', 'aab', true],
    ['*?b', 'b', false],
    ['a**?', 'ab', true],
    ['a?c', 'abc', true],
    ['a.c', 'abc', false],
    ['*', '*', true],
    ['a*', 'A', false],
  ])('%s matches %s: %s', (pattern, text, isMatch) => {
    expect(compilePattern(pattern)(text)).toBe(isMatch);
  });

  it('agrees with a regular expression', async () => {
    const stringOf = (characters: string) => fc.string({ unit: fc.constantFrom(...characters) });
    await fc.assert(
      fc.property(stringOf('ab**?'), stringOf('aab*'), (pattern, text) => {
        const expression = new RegExp(`^${pattern.replaceAll('?', '.').replaceAll('*', '.*')}$`);
        return compilePattern(pattern)(text) === expression.test(text);
      }),
      { seed: 1, numRuns: 10_000 },
    );
  });

  it('finds out in steps that do not multiply with its wildcards', () => {
    // A search that tried all ways to place the parts would not end.
    const text = 'a'.repeat(1_024);
    expect(compilePattern(`${'*a'.repeat(1_000)}b`)(text)).toBe(false);
    expect(compilePattern('*'.repeat(10_000))(text)).toBe(true);
    expect(compilePattern(`${'*'.repeat(10_000)}b`)(text)).toBe(false);
  });
});

describe('A policy that the database should have refused', () => {
  const allow = '"Effect":"Allow","Action":"*","Resource":"*"';

  it.each([
    ['no JSON', '{'],
    ['a duplicate member', `{"Statement":{"Effect":"Deny",${allow}}}`],
    ['excessive length', `{"Statement":{${allow},"Sid":"${'x'.repeat(40_000)}"}}`],
    [
      'a null character',
      `{"Statement":{${allow},"Condition":{"StringEquals":{"aws:UserAgent":"\\u0000"}}}}`,
    ],
    [
      'half a character',
      `{"Statement":{${allow},"Condition":{"StringEquals":{"aws:UserAgent":"\\\\\\ud83d"}}}}`,
    ],
    ['deep nesting', `{"Statement":${'['.repeat(100_000)}${']'.repeat(100_000)}}`],
    ['an unknown member', `{"Statement":{${allow},"Comment":""}}`],
    [
      'an unknown condition',
      `{"Statement":{${allow},"Condition":{"Nil":{"aws:username":"true"}}}}`,
    ],
    ['a prototype', `{"Statement":{${allow},"Condition":{"__proto__":{"aws:username":"x"}}}}`],
  ])('denies everything: %s', (_what, document) => {
    const identityPolicy = compilePolicy(document, 'identity');
    expect(identityPolicy.problem).toBeTruthy();
    const { isAllowed, policy, statement } = decide({
      caller: { accountId: '000000000000', arn: 'arn:aws:iam::000000000000:root' },
      action: 'SendMessage',
      resourceArn: 'arn:aws:sqs:us-east-1:000000000000:orders',
      identityPolicy,
      resourcePolicy: compilePolicy(`{"Statement":{${allow},"Principal":"*"}}`, 'resource'),
      context: { sourceIp: '127.0.0.1', isSecure: true, userAgent: undefined, now: new Date(0) },
    });
    expect({ isAllowed, policy, isDenial: statement?.isDenial }).toEqual({
      isAllowed: false,
      policy: 'identity',
      isDenial: true,
    });
  });
});
