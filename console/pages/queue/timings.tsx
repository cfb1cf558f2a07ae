import type { History } from '../../../src/admin/console/shapes.ts';
import { formatLatency, none } from '../../format.ts';

type TimingsProps = Pick<History['timings'], 'waitingSeconds' | 'processingSeconds'>;

export function Timings({ waitingSeconds, processingSeconds }: TimingsProps) {
  const timings = { Waiting: waitingSeconds, Processing: processingSeconds };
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
        Waiting lasts until the first attempt. It starts again when you retry a failed message.
      </small>
    </div>
  );
}
