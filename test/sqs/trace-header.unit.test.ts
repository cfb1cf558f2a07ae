import { TraceFlags } from '@opentelemetry/api';
import { expect, it } from 'vitest';
import { readTraceHeader, toTraceHeader } from '../../src/sqs/trace-header.ts';

const span = {
  traceId: '5759e988bd862e3fe1be46a994272793',
  spanId: '53995c3f42cd8ad8',
  traceFlags: TraceFlags.SAMPLED,
  isRemote: true,
};
const root = 'Root=1-5759e988-bd862e3fe1be46a994272793';

it.each([
  [`${root};Parent=53995c3f42cd8ad8;Sampled=1`, span],
  [`Parent=53995c3f42cd8ad8; Sampled=0; ${root}`, { ...span, traceFlags: TraceFlags.NONE }],
  [`${root};Parent=53995c3f42cd8ad8;Lineage=a87bd80c:1`, undefined],
  [`${root};Parent=53995c3f42cd8ad8;Sampled=?`, undefined],
  // As load balancers of AWS send it.
  [root, undefined],
  [`${root}0;Parent=53995c3f42cd8ad8;Sampled=1`, undefined],
  ['any text', undefined],
])('reads %s', (header, expected) => {
  expect(readTraceHeader(header)).toEqual(expected);
});

it('writes what X-Ray reads', () => {
  expect(toTraceHeader(span)).toBe(`${root};Parent=53995c3f42cd8ad8;Sampled=1`);
});
