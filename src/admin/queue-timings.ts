export type Percentiles = Record<'p50' | 'p95' | 'p99', number>;

/** A row of `queue_timings`. The percentiles are null if no message was deleted. */
export interface Timings {
  messageCount: number;
  waitingSeconds: Percentiles | null;
  processingSeconds: Percentiles | null;
}

/** Selects one member of {@link Timings} from the result of `_queue_timings`. */
export function percentilesOf(phase: 'waiting' | 'processing'): string {
  const pairs = ['p50', 'p95', 'p99'].map(
    (name) => `'${name}', date_part('epoch', ${phase}_${name})`,
  );
  return `case when message_count > 0 then json_build_object(${pairs.join(', ')}) end as "${phase}Seconds"`;
}

/** Selects {@link Timings} from the result of `_queue_timings`. */
export const timingColumns = `message_count::double precision as "messageCount",
  ${percentilesOf('waiting')}, ${percentilesOf('processing')}`;
