import { useEffect, useRef } from 'preact/hooks';
import uPlot from 'uplot';
import 'uplot/dist/uPlot.min.css';
import { formatShort } from '../format.ts';
import { themeChanged } from '../theme.ts';

export interface Series {
  label: string;
  /** The name of a colour in tokens.css. */
  colour: string;
  isFilled?: boolean;
  /** Marks each value and joins it to the next, since a value between two gaps would draw no line. */
  isSparse?: boolean;
  values: readonly (number | null)[];
}

interface ChartProps {
  title: string;
  /** In seconds since 1970, the earliest first. */
  times: readonly number[];
  series: readonly Series[];
  format?(value: number): string;
  /** Between two lines of the grid one of these lies. */
  increments?: number[];
}

const height = 200;

/** All charts of a page show the figures of the same moment under the pointer. */
const cursor: uPlot.Cursor = {
  sync: { key: 'time' },
  drag: { x: false, y: false },
  points: { size: 7 },
  y: false,
};

/** Canvas needs colours, not the names of variables. */
function colourReader(element: HTMLElement): (name: string) => string {
  const probe = document.createElement('i');
  element.append(probe);
  return (name) => {
    probe.style.color = `var(--${name})`;
    return getComputedStyle(probe).color;
  };
}

function draw(
  place: HTMLElement,
  { times, series, format = formatShort, increments }: ChartProps,
): uPlot {
  place.replaceChildren();
  const colour = colourReader(place);
  const axis = {
    stroke: colour('muted'),
    font: `12px ${getComputedStyle(place).fontFamily}`,
    ticks: { show: false },
    grid: { stroke: colour('line'), width: 1 },
  };
  const chart = new uPlot(
    {
      width: place.clientWidth,
      height,
      cursor,
      scales: { y: { range: (_plot, _lowest, highest) => [0, Math.max(highest * 1.1, 5)] } },
      axes: [
        { ...axis, grid: { show: false }, space: 70, values: formatTimes },
        {
          ...axis,
          size: 60,
          space: 40,
          ...(increments && { incrs: increments }),
          values: (_plot, values) => values.map((value) => format(value)),
        },
      ],
      hooks: { ready: [showLatest], setData: [showLatest], setCursor: [showLatest] },
      series: [
        {
          label: 'At',
          value: (_plot: uPlot, time: number | null) =>
            time === null ? '' : (isWithinDay(times) ? hours : clock).format(time * 1000),
        },
        ...series.map(({ label, colour: name, isFilled, isSparse = false }) => ({
          label,
          stroke: colour(name),
          width: 1.5,
          ...(isFilled && { fill: colour(`${name}-faint`) }),
          spanGaps: isSparse,
          points: { show: isSparse, size: 3 },
          value: (_plot: uPlot, value: number | null) => (value === null ? '–' : format(value)),
        })),
      ],
    },
    toData(times, series),
    place,
  );
  return chart;
}

const clock = new Intl.DateTimeFormat('en', {
  month: 'short',
  day: 'numeric',
  hour: '2-digit',
  minute: '2-digit',
  hourCycle: 'h23',
});
const hours = new Intl.DateTimeFormat('en', {
  hour: '2-digit',
  minute: '2-digit',
  hourCycle: 'h23',
});
const days = new Intl.DateTimeFormat('en', { month: 'short', day: 'numeric' });

function isWithinDay(times: readonly number[]): boolean {
  return (times.at(-1) ?? 0) - (times[0] ?? 0) < 86_400;
}

/** The first time of a day shows the day. Times between two minutes would repeat a label, so they get none. */
function formatTimes(_plot: uPlot, times: number[]): string[] {
  return times.map((time) => {
    if (time % 60 !== 0) {
      return '';
    }
    const date = new Date(time * 1000);
    return (date.getHours() === 0 && date.getMinutes() === 0 ? days : hours).format(date);
  });
}

/** Without a pointer, the legend has the latest figures. */
function showLatest(chart: uPlot): void {
  if (chart.cursor.idx === null || chart.cursor.idx === undefined) {
    chart.setLegend({ idx: chart.data[0].length - 1 }, false);
  }
}

function toData(times: readonly number[], series: readonly Series[]): uPlot.AlignedData {
  return [[...times], ...series.map(({ values }) => [...values])];
}

export function Chart(props: ChartProps) {
  const place = useRef<HTMLDivElement>(null);
  const chart = useRef<uPlot>(undefined);
  const latest = useRef(props);
  latest.current = props;

  useEffect(() => {
    const element = place.current;
    if (element === null) {
      return;
    }
    const redraw = () => {
      chart.current?.destroy();
      chart.current = draw(element, latest.current);
    };
    redraw();
    const resizes = new ResizeObserver(() =>
      chart.current?.setSize({ width: element.clientWidth, height }),
    );
    resizes.observe(element);
    addEventListener(themeChanged, redraw);
    return () => {
      removeEventListener(themeChanged, redraw);
      resizes.disconnect();
      chart.current?.destroy();
    };
  }, []);

  useEffect(() => {
    chart.current?.setData(toData(props.times, props.series));
  }, [props.times, props.series]);

  return (
    <figure class="chart">
      <figcaption>{props.title}</figcaption>
      <div ref={place} role="img" aria-label={describe(props)} />
    </figure>
  );
}

/** What a screen reader says of a chart: the latest and the highest figure of each line. */
function describe({ title, series, format = formatShort }: ChartProps): string {
  const lines = series.map(({ label, values }) => {
    const known = values.filter((value) => value !== null);
    const last = known.at(-1);
    return last === undefined
      ? `${label}: not known`
      : `${label}: ${format(last)} now, at most ${format(known.reduce((a, b) => Math.max(a, b), 0))}`;
  });
  return `${title}. ${lines.join('. ')}.`;
}
