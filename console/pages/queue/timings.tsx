import type { History } from '../../../src/admin/console/shapes.ts';
import { formatLatency, none } from '../../format.ts';

type Times = History['timings']['waitingSeconds'];

interface TimingsProps {
  waitingSeconds: Times;
  processingSeconds: Times;
  /** An archive has none. */
  latencySeconds?: Times;
}

export function Timings({ waitingSeconds, processingSeconds, latencySeconds }: TimingsProps) {
  const hasLatency = latencySeconds !== undefined;
  const timings = {
    Waiting: waitingSeconds,
    Processing: processingSeconds,
    ...(hasLatency && { Latency: latencySeconds }),
  };
  return (
    <div class="timings">
      <dl class="figures">
        {Object.entries(timings).flatMap(([label, times]) =>
          (['p50', 'p95', 'p99'] as const).map((percentile) => (
            <div key={label + percentile}>
              <dt>
                {label} {percentile}
              </dt>
              <dd>{times ? formatLatency(times[percentile]) : none}</dd>
            </div>
          )),
        )}
      </dl>
      <small class="muted">
        These percentiles cover only finished messages.{' '}
        {hasLatency
          ? 'Waiting lasts until the first attempt, and latency until the message is done. Both start'
          : 'Waiting lasts until the first attempt. It starts'}{' '}
        again when you retry a failed message.
      </small>
    </div>
  );
}
