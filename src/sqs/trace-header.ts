import { type SpanContext, TraceFlags } from '@opentelemetry/api';

/**
 * The form of AWSTraceHeader, which is that of X-Ray:
 * `Root=1-5759e988-bd862e3fe1be46a994272793;Parent=53995c3f42cd8ad8;Sampled=1`.
 */

export function toTraceHeader({ traceId, spanId, traceFlags }: SpanContext): string {
  const root = `1-${traceId.slice(0, 8)}-${traceId.slice(8)}`;
  return `Root=${root};Parent=${spanId};Sampled=${traceFlags & TraceFlags.SAMPLED}`;
}

/**
 * Returns undefined when the header names no span, since AWS accepts any text. It does the same when the header leaves
 * sampling to the receiver, because a parent that is not sampled would drop the receiver's spans.
 */
export function readTraceHeader(text: string): SpanContext | undefined {
  const [, time, rest] = /\bRoot=1-([0-9a-f]{8})-([0-9a-f]{24})\b/.exec(text) ?? [];
  const [, spanId] = /\bParent=([0-9a-f]{16})\b/.exec(text) ?? [];
  const [, sampled] = /\bSampled=([01])\b/.exec(text) ?? [];
  return time === undefined || spanId === undefined || sampled === undefined
    ? undefined
    : {
        traceId: `${time}${rest}`,
        spanId,
        traceFlags: sampled === '1' ? TraceFlags.SAMPLED : TraceFlags.NONE,
        isRemote: true,
      };
}
