import { expect, it, onTestFinished, vi } from 'vitest';
import { deadLetterTarget } from '../../../src/engine/routing/placement.ts';

it('parses a long redrive policy, unless it has too much structure', () => {
  const policy = '{"deadLetterTargetArn":"arn:aws:sqs:us-east-1:000000000000:dead"}';
  expect(deadLetterTarget(policy.padEnd(200_000))).toMatchObject({ name: 'dead' });
  const parse = vi.spyOn(JSON, 'parse');
  onTestFinished(() => parse.mockRestore());
  expect(deadLetterTarget('['.repeat(200_000))).toBeUndefined();
  expect(parse.mock.calls.length).toBe(0);
});
