export type Percentiles = Record<'p50' | 'p95' | 'p99', number>;

/** A row of `queue_timings`, and one of `queue_latency`. The percentiles are null if no message was deleted. */
export interface Timings {
  messageCount: number;
  waitingSeconds: Percentiles | null;
  processingSeconds: Percentiles | null;
  /** Also null if all messages were deleted before version 3.0.0. */
  latencySeconds: Percentiles | null;
}

/** Selects one member of {@link Timings} from the result of `_queue_timings` or `_queue_latency`. */
export function percentilesOf(phase: 'waiting' | 'processing' | 'latency'): string {
  const prefix = phase === 'latency' ? '' : `${phase}_`;
  const pairs = ['p50', 'p95', 'p99'].map(
    (name) => `'${name}', date_part('epoch', ${prefix}${name})`,
  );
  return `case when ${prefix}p50 is not null then json_build_object(${pairs.join(', ')}) end as "${phase}Seconds"`;
}

/** Selects {@link Timings} from the result of `_queue_timings`, named `timings`, joined to that of `_queue_latency`. */
export const timingColumns: string = `timings.message_count::double precision as "messageCount",
  ${percentilesOf('waiting')}, ${percentilesOf('processing')}, ${percentilesOf('latency')}`;
