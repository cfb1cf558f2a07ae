import { useMemo } from 'preact/hooks';
import type { History } from '../../../src/admin/console/shapes.ts';
import { useFilters } from '../../addresses.ts';
import { withQuery } from '../../api.ts';
import { formatDuration } from '../../format.ts';
import { useLive } from '../../live.ts';
import { Chart } from '../../parts/chart.tsx';
import { Failure, Loading } from '../../parts/states.tsx';
import { Switch } from '../../parts/switch.tsx';
import { Findings } from './findings.tsx';
import { RetentionWarning } from './retention-warning.tsx';
import { Retries } from './retry-reasons.tsx';
import type { TabProps } from './tab.ts';

/** The history has a new point once a minute. */
const pauseMs = 15_000;

/** From five seconds to four days. */
const timeIncrements = [
  5, 15, 30, 60, 300, 600, 1800, 3600, 7200, 14_400, 28_800, 86_400, 172_800, 345_600,
];

const ranges: Record<string, string> = {
  1: '1 hour',
  6: '6 hours',
  24: '1 day',
  48: '2 days',
  168: '7 days',
};

export function OverviewTab({ queue }: TabProps) {
  const { filters, setFilters } = useFilters();
  const { hours = '6' } = filters;
  const path = withQuery(`queues/${encodeURIComponent(queue.name)}/history`, { hours });
  const { data, error } = useLive<History>(path, pauseMs);
  return (
    <>
      <RetentionWarning queue={queue} />
      <Findings queue={queue} />
      <Retries queue={queue} />
      <div class="tools">
        <Switch
          label="Time to show"
          options={ranges}
          value={hours}
          onChange={(value) => setFilters({ hours: value })}
        />
      </div>
      {error && <Failure error={error} />}
      <Loading data={data} error={error} />
      {data && <Charts points={data.points} />}
    </>
  );
}

function Charts({ points }: { points: History['points'] }) {
  const { times, backlog, age, rates } = useMemo(() => toSeries(points), [points]);
  if (points.length < 2) {
    return (
      <p class="muted">There will be charts in some minutes: the figures are kept once a minute.</p>
    );
  }
  return (
    <div class="charts">
      <Chart title="Messages" times={times} series={backlog} />
      <Chart
        title="Age of the oldest visible"
        times={times}
        series={age}
        format={formatDuration}
        increments={timeIncrements}
      />
      <Chart title="Messages per minute" times={times} series={rates} />
    </div>
  );
}

function toSeries(points: History['points']) {
  return {
    times: points.map(({ at }) => Date.parse(at) / 1000),
    backlog: [
      {
        label: 'Visible',
        colour: 'visible',
        isFilled: true,
        values: points.map(({ visible }) => visible),
      },
      { label: 'In flight', colour: 'in-flight', values: points.map(({ inFlight }) => inFlight) },
      { label: 'Delayed', colour: 'delayed', values: points.map(({ delayed }) => delayed) },
    ],
    age: [
      {
        label: 'Oldest',
        colour: 'visible',
        isFilled: true,
        values: points.map(({ oldestVisibleSeconds }) => oldestVisibleSeconds ?? 0),
      },
    ],
    rates: [
      { label: 'In', colour: 'visible', values: points.map(({ inPerMinute }) => inPerMinute) },
      { label: 'Out', colour: 'good', values: points.map(({ outPerMinute }) => outPerMinute) },
    ],
  };
}
